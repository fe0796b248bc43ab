-- A server with a binary log accepts a function without DETERMINISTIC only with this setting.
SET GLOBAL log_bin_trust_function_creators = 1;
USE shop;
CREATE DEFINER = app@localhost FUNCTION new_token() RETURNS char(8) RETURN LEFT(UUID(), 8);
