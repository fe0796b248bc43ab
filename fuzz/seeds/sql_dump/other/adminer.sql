-- Adminer 4.8.1 MySQL 8.0.40 dump
SET NAMES utf8;
# a comment
USE `shop`;
CREATE TABLE `goods` (`id` int) ENGINE=InnoDB;
INSERT IGNORE INTO `shop`.`goods` VALUES (1, 'it\'s'), (2, 'it''s');
INSERT INTO `goods` VALUES (3, "salt");
DELIMITER ;;
CREATE TRIGGER t AFTER INSERT ON goods FOR EACH ROW INSERT INTO log VALUES (1);;
DELIMITER ;
COMMIT
