package postgres

// Goal: each address that libpq takes works or is refused by name, and no error has a secret.

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/pgclient"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestFormsOfAddressesNameTheirServers(t *testing.T) {
	t.Setenv("PGPORT", "")
	for address, want := range map[string]string{
		"postgres://u:p@db/prod":                         "u p prod holdfast [db:5432]",
		"POSTGRESQL://u:a%2Fb@db:1/prod?schema=s\n":      "u a/b prod s [db:1]",
		"postgres://u:a#b@c@db1,db2:6000/prod":           "u a#b@c prod holdfast [db1:6000 db2:6000]",
		"postgres://u:p@db1:6000,db2/x?database=prod":    "u p prod holdfast [db1:6000 db2:5432]",
		"postgres://u:p@[::1]:1,[fe80::1%25eth0]/prod":   "u p prod holdfast [[::1]:1 [fe80::1%eth0]:5432]",
		"postgres://u:p@%2Frun%2Fpostgresql:1/prod":      "u p prod holdfast [/run/postgresql:1]",
		"postgres://db:1/a%40b?user=u@x&password=p#":     "u@x p# a@b holdfast [db:1]",
		"postgres://u:p@/prod?host=a,b&port=1":           "u p prod holdfast [a:1 b:1]",
		"postgres://u:p@/prod?hostaddr=127.0.0.1,::1":    "u p prod holdfast [127.0.0.1:5432 [::1]:5432]",
		`host=db user = u password='a\' \\' dbname=x\ y`: `u a' \ x y holdfast [db:5432]`,
		"host=a,b port=,1 user=u password=p schema=":     "u p u holdfast [a:5432 b:1]",
	} {
		target, err := parse(address)
		if err != nil {
			t.Errorf("%s: %v", address, err)
			continue
		}
		config, err := target.servers[0].config()
		must(t, err)
		if got := fmt.Sprint(config.User, " ", config.Password, " ", config.Database, " ", target.schema, " ", target.servers); got != want {
			t.Errorf("%s: got %s, want %s", address, got, want)
		}
	}
}

func TestWrongAddressIsRefusedByNameAndWithoutItsSecrets(t *testing.T) {
	const escape = "%2F %3F %40 %26 %25, or use PGPASSWORD"
	wrong := map[string]string{
		"postgres://u:secret/x@db/prod": escape, "postgres://u:12/secret@db/prod": escape, "postgres://u:a@b/secret@db/prod": escape,
		"postgres://u:secret%zz@db/prod": escape, "postgres://u:12?secret=a@db/prod": escape, "postgres://u:secret/prod": escape,
		"postgres://db?password=a&secret": escape, "host=db password=a secret": escape, `password='secret\`: escape,
		"mysql://u:secret@db/prod": "want postgres://", "": "want postgres://",
		"user= password=secret": "the value of user holds", "connect_timeout= password=secret": "the value of connect_timeout holds",
		"postgres://db/prod&password=secret": "the value of dbname holds", "postgres://db/prod?schema=s?password=secret": "the value of schema holds",
		"dbname=postgres://u:secret@db/prod": "the value of dbname holds",
		"host=@abstract":                     "host: want", "postgres://u:secret@db,/prod": "host: want",
	}
	for parameter, want := range map[string]string{
		"sslmode=requir": "sslmode is invalid", "connect_timeout=soon": "connect_timeout", "port=1,2": "2 ports for 1 hosts",
		"search_path=mine": "?schema=NAME", "options=-csearch_path%3Dmine": "?schema=NAME", "schema=$user": "not the name of a schema",
		"connections=4": "at least 5", "hostaddr=db": "hostaddr=db: want an IP address", "keepalives_idle=-1": "keepalives_idle=-1",
		"ssl_min_protocol_version=1.2": "want TLSv1.2", "target_session_attrs=standby": "target_session_attrs=standby",
		"gssencmode=require": "gssencmode=require is not supported", "oauth_client_secret=secret": "oauth_client_secret is not supported",
		"scram_client_key=secret": "scram_client_key is not", "sslcrl=list": "sslcrl is not", "require_auth=md6": "invalid require_auth",
		"service=none&servicefile=/nowhere": "service file", "statement_cache_capacity=x": "statement_cache_capacity",
	} {
		wrong["postgres://u:secret@db/prod?password=secret&sslpassword=secret&"+parameter] = want
	}
	for address, want := range wrong {
		_, err := parse(address)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(strings.ReplaceAll(got, "_secret", ""), "secret") {
			t.Errorf("%s: got %v, want %q and no secret", address, err, want)
		}
	}
}

func TestEachEscapedPasswordArrivesAndNoOtherOneIsShown(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const letters = `:/?#@&=%+'\ ,1a`
	for range fulltest.Count(100, 500) {
		var chosen []byte
		for range 1 + random.IntN(4) {
			chosen = append(chosen, letters[random.IntN(len(letters))])
		}
		password := string(chosen) + "secret"
		for _, address := range []string{
			"postgres://" + url.UserPassword("u", password).String() + "@db/prod", "postgres://db/prod?password=" + url.QueryEscape(password),
			pgclient.Pairs(parameters{"host": "db", "password": password}),
		} {
			target, err := parse(address)
			must(t, err)
			if config, err := target.servers[0].config(); err != nil || config.Password != password {
				t.Fatalf("%s: got %v, want the password %s", address, err, password)
			}
		}
		target, err := parse("postgres://u:" + password + "@db/prod")
		shown := fmt.Sprint(err)
		if err == nil {
			shown = fmt.Sprint(target.user, target.database, target.servers)
		}
		if strings.Contains(shown, "secret") {
			t.Fatalf("password %s: got %s", password, shown)
		}
	}
}

func TestOtherMachinesAreReachedWithoutTLSOnlyOnRequestAndWithAWarning(t *testing.T) {
	for _, query := range []string{"sslmode=allow", "sslmode=prefer", "ssl=true", "sslmode=prefer&host=localhost,localhost&hostaddr=192.0.2.1,192.0.2.2"} {
		target, err := parse("postgres://db1,db2/prod?ssl_min_protocol_version=TLSv1.3&" + query)
		if must(t, err); len(target.servers) != 2 {
			t.Errorf("%s: got servers %v, want two", query, target.servers)
		}
		for _, server := range target.servers {
			config, err := server.config()
			if must(t, err); config.TLSConfig == nil || config.TLSConfig.MinVersion != tls.VersionTLS13 || len(config.Fallbacks) > 0 {
				t.Errorf("%s: got a way to %v without TLS 1.3", query, server)
			}
		}
	}
	target, err := parse("postgres://localhost,db/prod?sslmode=disable")
	if must(t, err); len(target.warnings) != 1 || !strings.Contains(target.warnings[0], "db:5432 without TLS") {
		t.Errorf("got warnings %q, want one about db", target.warnings)
	}
}

func TestPortOfOnlyTheLastHostGivesAWarning(t *testing.T) {
	target, err := parse("postgres://db1,db2:6432/prod")
	if must(t, err); len(target.warnings) != 1 || !strings.Contains(target.warnings[0], "get port 6432") {
		t.Errorf("got warnings %q, want one about the port", target.warnings)
	}
}
