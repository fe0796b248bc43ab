-- MySQL dump 10.13
--
/*!40101 SET NAMES utf8 */;
CREATE TABLE `t` (
  `a` text COMMENT 'why?'
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;
INSERT INTO `t` VALUES ('tea');
-- Dump completed
