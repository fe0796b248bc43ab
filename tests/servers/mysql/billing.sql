-- A second database, with a foreign key to the first.
CREATE DATABASE billing;
USE billing;
CREATE TABLE invoices (id int PRIMARY KEY, customer int, FOREIGN KEY (customer) REFERENCES shop.customers (id));
INSERT INTO invoices VALUES (1, 1), (2, 3);
