-- Without constraints or privileges, the dump of this database ends with COPY.
CREATE DATABASE notes;

\connect notes
CREATE TABLE notes (line text);
INSERT INTO notes VALUES ('first'), ('second');
