-- MySQL dump 10.13  Distrib 8.0.40, for Linux (x86_64)
--
-- Host: localhost    Database: shop
-- Server version	8.0.40
/*!40101 SET NAMES utf8mb4 */;
/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;
SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'a:1-5';
CHANGE MASTER TO MASTER_LOG_POS=4;
CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop`;
USE `shop`;
DROP TABLE IF EXISTS `goods`, `old`;
CREATE TABLE `goods` (
  `id` int
    NOT NULL, # the number
  `size` enum('s','m') DEFAULT 's',
  `name` text,
  KEY
    `by_id` (`id`)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;
-- Dumping data for table `goods`
LOCK TABLES `goods` WRITE;
INSERT INTO `goods` VALUES (100000001,'s','it\'s'),(100000002,'m',NULL),(100000003,'m',NULL),(100000004,'m',NULL),(100000005,'m',NULL),(100000006,'s','a\nb'),
(-7,'m',"salt"),(8,'m',0x00ff);
REPLACE INTO `goods` (`id`) VALUES (9) ON DUPLICATE KEY UPDATE id=VALUES(id);
UNLOCK TABLES;
/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;
-- Dump completed on 2024-03-01  2:00:00
