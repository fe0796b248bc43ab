-- MySQL dump 10.13  Distrib 8.0.40, for Linux (x86_64)
--
use shop
CREATE TABLE `remote` (`id` int) ENGINE=FEDERATED CONNECTION='mysql://other/shop/goods';
CREATE TABLE `file` (`id` int) ENGINE=CONNECT `TABLE_TYPE`='CSV' `FILE_NAME`='goods.csv';
CREATE TABLE IF NOT EXISTS `both` (`id` int) ENGINE=MRG_MyISAM;
CREATE TEMPORARY TABLE `scratch` SELECT 1;
/*!40000 ALTER TABLE `remote` DISABLE KEYS */;
INSERT INTO `remote` VALUES (1);
INSERT INTO `remote` VALUES (\N);
CREATE TABLE other.a (id int);
ALTER TABLE other.a RENAME TO other.b;
RENAME TABLE other.b TO other.c;
INSERT INTO other.c SELECT 1;
TRUNCATE TABLE other.c;
ALTER DATABASE CHARACTER SET utf8mb4;
CREATE USER 'app'@'%' IDENTIFIED BY 'it''s';
SET GLOBAL event_scheduler = ON; /* a comment */
\! date
-- Dump completed on 2024-03-01  2:00:00
