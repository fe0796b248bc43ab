-- MySQL dump 10.13  Distrib 8.0.40, for Linux (x86_64)
--
CREATE TABLE `goods` (`id` int);
/*!50001 CREATE DEFINER=`app`@`%` VIEW `all` AS select `g`.`id`, `other`.`t`.`id` from (`goods` `g` straight_join `other`.`t`) */;
DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`app`@`%`*/ /*!50003 TRIGGER `logged` AFTER INSERT ON `goods` FOR EACH ROW
BEGIN INSERT IGNORE INTO audit.log VALUES (NEW.id, nextval(audit.numbers), EXTRACT(DAY FROM NEW.at), 1.5); END */;;
CREATE PROCEDURE `clean`() BEGIN
  UPDATE `all`, other.t SET id = other.next(1);
  DELETE FROM a USING a, other.b;
  DROP DATABASE IF EXISTS scratch;
  PREPARE s FROM 'SELECT 1'; EXECUTE IMMEDIATE @text;
END ;;
CREATE EVENT `nightly` ON SCHEDULE EVERY 1 DAY DO CALL clean() ;;
DELIMITER ;
INSERT INTO `goods` SET id = 1;
-- Dump completed on 2024-03-01  2:00:00
