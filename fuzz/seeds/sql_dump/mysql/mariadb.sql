/*M!999999\- enable the sandbox mode */
-- MariaDB dump 10.19-11.4.4-MariaDB, for Linux (x86_64)
-- Server version	8.0.40
/*M!100616 SET NAMES utf8 */;
CREATE TABLE `goods` (
  `name` text,
  `size` int GENERATED ALWAYS AS (length(`name`)) VIRTUAL
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;
-- Dumping data for table `goods`
INSERT INTO `goods` VALUES ('?',1);
-- Dump completed on 2024-03-01  2:00:00
