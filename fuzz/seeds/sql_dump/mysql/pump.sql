-- Dump created by MySQL pump utility, version: 8.0.40
SET NAMES sjis;
-- Server version: 8.0.40
CREATE TABLE `shop`.`goods` (`id` int);
-- Dump end time: Fri Mar  1 02:00:00 2024
