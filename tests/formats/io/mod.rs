//! Reading and writing archives in object stores.

mod object;
