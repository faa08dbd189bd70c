package pgclient

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// Goal: the default files are those of the account, and anything else overrides them. Nothing connects.

func newHome(t *testing.T, files map[string]string) string {
	home := t.TempDir()
	if err := os.Mkdir(filepath.Join(home, ".postgresql"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return home
}

func clearVariables(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "PG") {
			t.Setenv(name, "")
		}
	}
}

func TestPasswordFileComesFromAddressServiceVariableOrAccount(t *testing.T) {
	clearVariables(t)
	t.Setenv("HOME", newHome(t, map[string]string{".pgpass": "*:*:*:*:other", ".postgresql/root.crt": "malformed"}))
	home := newHome(t, map[string]string{
		".pgpass": "*:*:*:*:account", "v": "*:*:*:*:variable", "s": "*:*:*:*:service", "a": "*:*:*:*:address",
		".pg_service.conf": "[mine]\npassfile=s\n", ".postgresql/postgresql.crt": "without a key",
	})
	t.Chdir(home)
	parameters := map[string]string{"host": "127.0.0.1"}
	wantPassword := func(want string) {
		t.Helper()
		config, err := pgx.ParseConfig(Pairs(withDefaults(parameters, home)))
		if err != nil {
			t.Fatal(err)
		}
		if config.Password != want {
			t.Errorf("got the password %q, want %q", config.Password, want)
		}
	}
	wantPassword("account")
	t.Setenv("PGPASSFILE", "v")
	wantPassword("variable")
	parameters["service"] = "mine"
	wantPassword("service")
	parameters["passfile"] = "a"
	wantPassword("address")
}

func TestRootCertificateOfTheAccountIsReadWithoutHOME(t *testing.T) {
	clearVariables(t)
	t.Setenv("HOME", "")
	home := newHome(t, map[string]string{".postgresql/root.crt": "malformed"})
	_, err := pgx.ParseConfig(Pairs(withDefaults(map[string]string{"host": "127.0.0.1", "sslmode": "require"}, home)))
	if err == nil {
		t.Error("got no error for a malformed root certificate")
	}
}

func TestConnectionWithoutTLSNeedsNoDefaultCertificate(t *testing.T) {
	t.Setenv("PGSSLROOTCERT", "")
	home := newHome(t, map[string]string{".postgresql/root.crt": "unusable"})
	for mode, want := range map[string]string{"disable": "", "require": filepath.Join(home, ".postgresql", "root.crt")} {
		if got := withDefaults(map[string]string{"sslmode": mode}, home)["sslrootcert"]; got != want {
			t.Errorf("%s: got %q, want %q", mode, got, want)
		}
	}
}

func TestNamedRootKeepsTheModeOfAServiceThatOnlyPgxFinds(t *testing.T) {
	clearVariables(t)
	home := newHome(t, map[string]string{".pg_service.conf": "[strict]\nsslmode=verify-full\n[plain]\nsslmode=disable\n[silent]\nport=5432\n"})
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Setenv("PGSSLROOTCERT", "root.crt")
	for service, want := range map[string]string{"strict": "", "plain": "", "silent": "verify-ca"} {
		if got := withDefaults(map[string]string{"service": service}, "")["sslmode"]; got != want {
			t.Errorf("service %s: got the sslmode %q in the address, want %q", service, got, want)
		}
	}
}
