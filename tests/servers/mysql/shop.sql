-- An application with tables of several kinds, a trigger, a procedure and an event.
CREATE DATABASE shop CHARACTER SET utf8mb4;
CREATE USER app@localhost IDENTIFIED BY 'app-password';
GRANT ALL ON shop.* TO app@localhost;
USE shop;

CREATE TABLE customers (id int AUTO_INCREMENT PRIMARY KEY, note text, photo blob);
INSERT INTO customers (note, photo) VALUES
    ('Zoë likes 🍵', X'00ff0a5c27'), ('it''s\nDROP TABLE customers;', ''), (NULL, NULL);

CREATE TABLE orders (
    id int AUTO_INCREMENT PRIMARY KEY,
    customer int,
    net decimal(8, 2),
    gross decimal(9, 3) AS (net * 1.2) STORED,
    FOREIGN KEY (customer) REFERENCES customers (id)
);

-- If the trigger fired during a restore, the journal would get more rows.
CREATE TABLE journal (id int, details json) PARTITION BY HASH (id) PARTITIONS 2;
CREATE DEFINER = app@localhost TRIGGER record_order AFTER INSERT ON orders FOR EACH ROW
    INSERT INTO journal VALUES (NEW.id, JSON_OBJECT('net', CAST(NEW.net AS char)));
INSERT INTO orders (customer, net) VALUES (1, 12.50), (1, 3), (2, 99.99), (3, 0);

CREATE TABLE sessions (token char(8) PRIMARY KEY) ENGINE = MEMORY;
INSERT INTO sessions VALUES ('a1'), ('b2');

CREATE DEFINER = app@localhost PROCEDURE end_sessions() DELETE FROM sessions;
CREATE DEFINER = app@localhost EVENT purge_journal ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY
    DO DELETE FROM journal;
