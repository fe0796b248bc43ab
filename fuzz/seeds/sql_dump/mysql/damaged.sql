-- MySQL dump 10.13  Distrib 8.0.40, for Linux (x86_64)
--
CREATE TABLE `goods` (
  `id` int
disk is full
) ENGINE=InnoDB;
LOCK TABLES `goods` WRITE;
INSERT INTO `goods` VALUES (1,'a'),(2);
LOCK TABLES `orders` WRITE;
INSERT INTO `orders` VALUES (1,'a
b');
INSERT INTO `a` VALUES (1) (2);
INSERT INTO `b` VALUES (1ssh: connection lost);
-- failed on view `all`
mysqldump: Error 2013: Lost connection
