-- The new value applies only to later connections, so large-row.sql cannot set it.
SET GLOBAL max_allowed_packet = 2 * @@max_allowed_packet;
