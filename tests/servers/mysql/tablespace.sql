-- mysqldump names a general tablespace in CREATE TABLE, but does not create it.
CREATE TABLESPACE cold_storage;
USE shop;
CREATE TABLE old_orders (id int PRIMARY KEY) TABLESPACE cold_storage;
INSERT INTO old_orders VALUES (1), (2);
