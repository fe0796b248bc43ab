-- MySQL dump 10.13  Distrib 8.0.40, for Linux (x86_64)
--
INSERT INTO `b` VALUES (1ssh: connection lost);
INSERT INTO `a` VALUES (1) (2);
-- Dump completed on 2024-03-01  2:00:00
ssh: connection closed
