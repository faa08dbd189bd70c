package pgclient

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Settings returns those that override the defaults of a role or a database for each client, with the client's own.
// Values have the form in which the server shows them.
func Settings(own map[string]string) map[string]string {
	all := map[string]string{
		"datestyle":           "ISO, MDY", // pgx reads no other text as a time
		"statement_timeout":   "0",        // the client bounds its waits, and knows which ones may take minutes
		"transaction_timeout": "0",        // PostgreSQL 17 and later
		"lock_timeout":        "0",
		"jit":                 "off", // a scan that cannot be avoided would count as expensive enough to compile
	}
	maps.Copy(all, own)
	return all
}

// Begin returns the statements that start a transaction with Settings. They leave nothing in the session, which a
// pooler may share. A statement sees the commits that it has waited for, and the commit survives a crash.
func Begin(own map[string]string) []string {
	all := Settings(own)
	var rows []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		rows = append(rows, fmt.Sprintf("('%s', '%s')", name, all[name]))
	}
	return []string{
		`BEGIN ISOLATION LEVEL READ COMMITTED`,
		`SELECT count(set_config(name, value, true)) FROM (VALUES ` + strings.Join(rows, ", ") + `) AS s (name, value)
			WHERE current_setting(name, true) <> value`,
		`SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'`,
	}
}
