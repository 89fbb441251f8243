package data

import "strconv"

// DatabasesMax is the number of databases, as in Redis's default configuration.
const DatabasesMax = 16

// DatabasePrefix, followed by the database number, starts the lock names of keys outside database
// 0.
const DatabasePrefix = "redis/"

// PrefixOf returns the lock name prefix for a database. It is empty for database 0, so that Redis
// clients and other clients exclude each other.
func PrefixOf(database int) string {
	if database == 0 {
		return ""
	}
	return DatabasePrefix + strconv.Itoa(database) + "/"
}

// Select switches the database for subsequent commands, like SELECT in a script.
func (tx *Tx) Select(database string) any {
	n := parse(database)
	if decimal(n) != database {
		return ErrInteger
	}
	if n < 0 || n >= DatabasesMax {
		return Error("ERR DB index is out of range")
	}
	tx.Prefix = PrefixOf(int(n))
	return ok
}
