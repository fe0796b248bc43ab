-- Prints the objects of the current database. Each line begins with the name of an object and a tab.
SELECT table_name, table_type, engine FROM information_schema.tables WHERE table_schema = DATABASE();
SELECT routine_name, definer, routine_definition FROM information_schema.routines WHERE routine_schema = DATABASE();
SELECT trigger_name, definer, event_object_table FROM information_schema.triggers WHERE trigger_schema = DATABASE();
SELECT event_name, definer, event_definition FROM information_schema.events WHERE event_schema = DATABASE();
SELECT constraint_name, referenced_table_name FROM information_schema.referential_constraints
    WHERE constraint_schema = DATABASE();
