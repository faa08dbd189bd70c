//go:build integration

package postgres

import "testing"

// The first queries call functions of the test in place of those of the system. They fail under a timeout.
func TestNoQueryOfAStartRunsUnderTheTimeoutOfTheRole(t *testing.T) {
	d := newTenant(t)
	for head, call := range map[string]string{
		"pg_backend_pid() RETURNS integer":            "pg_backend_pid()",
		"pg_walfile_name(pg_lsn) RETURNS text":        "pg_walfile_name($1)",
		"current_setting(text) RETURNS text":          "current_setting($1)",
		"current_setting(text, boolean) RETURNS text": "current_setting($1, $2)",
	} {
		d.run(t, `CREATE FUNCTION public.`+head+` LANGUAGE plpgsql AS $$ BEGIN
			IF pg_catalog.current_setting('statement_timeout') <> '0' THEN RAISE query_canceled; END IF;
			RETURN pg_catalog.`+call+`; END $$`)
	}
	d.run(t, `ALTER ROLE NAME SET search_path = public, pg_catalog; ALTER ROLE NAME SET statement_timeout = '1min'`)
	if _, err := connectTo(t, d.url).Exec(t.Context(), `SELECT pg_backend_pid()`); err == nil {
		t.Fatal("the functions of the test are not called")
	}
	wantSettings(t, d.url+"schema=prod", "prod")
}
