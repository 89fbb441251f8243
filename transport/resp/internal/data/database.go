package data

import (
	"fmt"
	"strconv"
	"strings"
)

// DatabasesMax is the number of databases, as in Redis's default configuration.
const DatabasesMax = 16

// databasePrefix, followed by the database number, starts the lock names of keys outside database
// 0.
const databasePrefix = "redis/"

// PrefixOf returns the lock name prefix for a database. It is empty for database 0, so that Redis
// clients and other clients exclude each other.
func PrefixOf(database int) string {
	if database == 0 {
		return ""
	}
	return databasePrefix + strconv.Itoa(database) + "/"
}

// DatabaseOf splits a lock name into its database and its key.
func DatabaseOf(name string) (database int, key string) {
	rest, found := strings.CutPrefix(name, databasePrefix)
	if !found {
		return 0, name
	}
	number, key, found := strings.Cut(rest, "/")
	n, valid := ParseInteger(number)
	if !found || !valid || n < 1 || n >= DatabasesMax {
		return 0, name
	}
	return int(n), key
}

// LockName returns the name of a key in the database with this prefix. It refuses a key of database
// 0 that would be another database's key.
func LockName(prefix, key string) (string, error) {
	if prefix != "" {
		return prefix + key, nil
	}
	if n, _ := DatabaseOf(key); n != 0 {
		return "", Error(fmt.Sprintf("LOCKD a key that begins with %s belongs to database %d: "+
			"select that, or rename the key", PrefixOf(n), n))
	}
	return key, nil
}

// lockName is LockName for the selected database.
func (tx *Tx) lockName(key string) string {
	name, err := LockName(tx.Prefix, key)
	if err != nil {
		fail(err)
	}
	return name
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
