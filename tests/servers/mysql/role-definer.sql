-- In MariaDB, a definer can be a role, which has no host.
CREATE ROLE reporting;
GRANT SELECT, EXECUTE ON shop.* TO reporting;
USE shop;
CREATE DEFINER = reporting VIEW turnover AS SELECT SUM(net) AS net FROM orders;
CREATE DEFINER = reporting PROCEDURE count_orders() SELECT COUNT(*) FROM orders;
