package pgclient

import (
	"cmp"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/jackc/pgservicefile"

	"github.com/holdfast-io/holdfast/internal/base/openfiles"
)

// withDefaults returns the parameters with those added whose defaults differ between versions of pgx. As in libpq, the
// address overrides the service, and the service overrides the environment.
func withDefaults(parameters map[string]string, home string) map[string]string {
	all := map[string]string{"sslcertmode": "allow"} // pgx refuses an empty PGSSLCERTMODE
	files := filesIn(home)
	maps.Copy(all, files)
	for _, name := range defaulted {
		if value := os.Getenv("PG" + strings.ToUpper(name)); value != "" {
			all[name] = value
		}
	}

	maps.Copy(all, parameters) // they may name the service and its file
	if all["service"] != "" && all["servicefile"] == "" {
		return withCheckOfRoot(parameters, readService(serviceFileOfPgx(), all["service"])) // defaults must not override the service
	}
	service := readService(all["servicefile"], all["service"])
	for _, name := range defaulted {
		if value, ok := service[name]; ok {
			all[name] = value
		}
	}
	maps.Copy(all, withCheckOfRoot(parameters, service))

	if cmp.Or(all["sslmode"], service["sslmode"], os.Getenv("PGSSLMODE")) == "disable" { // pgx would read the files all the same
		for _, name := range []string{"sslrootcert", "sslcert", "sslkey"} {
			if all[name] == files[name] {
				all[name] = ""
			}
		}
	}

	if all["port"] != "" {
		all["port"] = portForEach(all["host"], all["port"])
	}
	return all
}

// withCheckOfRoot returns the parameters with sslmode=verify-ca if the user names a root certificate, and the mode would
// let pgx ignore it. The default file of the account does not count, because it may be for another database.
func withCheckOfRoot(parameters, service map[string]string) map[string]string {
	given := func(name string) string {
		for _, source := range []map[string]string{parameters, service} {
			if value, ok := source[name]; ok {
				return value
			}
		}
		return os.Getenv("PG" + strings.ToUpper(name))
	}

	mode, root := given("sslmode"), given("sslrootcert")
	ignoresRoot := mode == "" || mode == "prefer" || mode == "allow"
	if !ignoresRoot || root == "" || root == "system" { // for system, pgx also checks the name
		return parameters
	}
	checked := map[string]string{}
	maps.Copy(checked, parameters)
	checked["sslmode"] = "verify-ca"
	return checked
}

// serviceFileOfPgx returns the file in which pgx looks for a service if no parameter names one, or "".
func serviceFileOfPgx() string {
	if runtime.GOOS == "windows" {
		if path := ifExists(filepath.Join(os.Getenv("APPDATA"), "postgresql", ".pg_service.conf")); path != "" {
			return path
		}
	}
	home, _ := os.UserHomeDir() // without one, pgx finds no service either
	return filesIn(home)["servicefile"]
}

// defaulted lists the parameters that withDefaults reads or sets.
var defaulted = []string{"host", "port", "service", "servicefile", "passfile", "sslcert", "sslkey", "sslrootcert", "sslcertmode"}

// accountHome returns the directory of the default files, or "" to leave them to pgx. pgx looks in HOME, which a system
// service may lack; it would then connect without its password, or without checking the server's certificate.
func accountHome() string {
	account, err := user.Current()
	if err != nil || runtime.GOOS == "windows" { // which has the files in APPDATA
		return ""
	}
	return account.HomeDir
}

// filesIn returns the default files of a home directory. An empty value keeps pgx from looking elsewhere.
func filesIn(home string) map[string]string {
	if home == "" {
		return nil
	}
	files := map[string]string{
		"passfile":    filepath.Join(home, ".pgpass"),
		"servicefile": filepath.Join(home, ".pg_service.conf"),
		"sslrootcert": ifExists(filepath.Join(home, ".postgresql", "root.crt")),
		"sslcert":     ifExists(filepath.Join(home, ".postgresql", "postgresql.crt")),
		"sslkey":      ifExists(filepath.Join(home, ".postgresql", "postgresql.key")),
	}
	if files["sslcert"] == "" || files["sslkey"] == "" {
		files["sslcert"], files["sslkey"] = "", ""
	}
	return files
}

// ifExists returns "" for a file that is absent, or in a directory that is closed to the user. After any other error
// pgx has to read the file, or a failed call would switch off the check of the server's certificate.
func ifExists(path string) string {
	if _, err := os.Stat(path); openfiles.IsAbsent(err) || os.IsPermission(err) {
		return ""
	}
	return path
}

// readService returns the parameters of a service, or nil. pgx reads the file again, and reports its errors.
func readService(path, name string) map[string]string {
	if name == "" {
		return nil
	}
	file, err := pgservicefile.ReadServicefile(path)
	if err != nil {
		return nil
	}
	service, err := file.GetService(name)
	if err != nil {
		return nil
	}
	return service.Settings
}

// portForEach returns a list with one port for each host, as pgx demands. Hosts beyond the given ports get the first.
func portForEach(hosts, ports string) string {
	list := strings.Split(ports, ",")
	count := strings.Count(hosts, ",") + 1
	for len(list) < count {
		list = append(list, list[0])
	}
	return strings.Join(list[:count], ",")
}
