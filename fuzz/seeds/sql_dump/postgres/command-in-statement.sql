--
-- PostgreSQL database dump
--
DROP DATABASE shop \! date
;
--
-- PostgreSQL database dump complete
--
