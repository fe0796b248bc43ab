-- A view on a view. Their definer has rights only on `shop`.
USE shop;
CREATE DEFINER = app@localhost VIEW totals AS SELECT customer, SUM(gross) AS total FROM orders GROUP BY customer;
CREATE DEFINER = app@localhost VIEW valued_customers AS SELECT customer FROM totals WHERE total > 10;
