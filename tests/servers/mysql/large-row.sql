-- One row is a little larger than the default of max_allowed_packet, which large-packets.sql has doubled.
USE shop;
CREATE TABLE scans (content longtext);
INSERT INTO scans VALUES (REPEAT('0123456789abcdef', @@max_allowed_packet DIV 32 + 1000));
