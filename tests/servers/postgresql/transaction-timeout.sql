-- Counting these rows takes longer than the timeout, as it does for a large table with a realistic timeout.
CREATE DATABASE meter;

\connect meter
CREATE TABLE readings AS SELECT n FROM generate_series(1, 2000000) n;
ALTER DATABASE meter SET transaction_timeout = '40ms';
