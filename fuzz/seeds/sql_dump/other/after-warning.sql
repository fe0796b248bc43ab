<br />
<b>Warning</b>: mysqli is deprecated
CREATE TABLE goods (id int);
INSERT INTO goods VALUES (1);
