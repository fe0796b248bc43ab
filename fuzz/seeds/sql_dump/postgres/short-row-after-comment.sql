--
-- PostgreSQL database dump
--

CREATE TABLE public.t (a integer, b integer);

--
-- Data for Name: t; Type: TABLE DATA
--

INSERT INTO public.t VALUES (1, 2);
INSERT INTO public.t VALUES (1, 2);
INSERT INTO public.t VALUES (1, 2);
INSERT INTO public.t VALUES (1);

--
-- PostgreSQL database dump complete
--
