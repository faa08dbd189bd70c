//go:build integration

package postgres

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParametersOfLibpqConnect(t *testing.T) {
	plain := newURL(t)
	w := join(t, plain)
	var directory string
	must(t, w.cluster.pool.QueryRow(t.Context(), `SHOW unix_socket_directories`).Scan(&directory))
	port, services := w.cluster.target.servers[0].port, filepath.Join(t.TempDir(), "services")
	must(t, os.WriteFile(services, []byte("[mine]\nhostaddr=127.0.0.1\nport="+port+"\nuser=holdfast\ndbname=postgres\nkeepalives=0\n"), 0o600))
	schema := "schema=" + w.cluster.target.schema
	for address, want := range map[string]string{
		plain + "&keepalives=1&keepalives_idle=9&keepalives_interval=3&keepalives_count=2&tcp_user_timeout=9000&gssencmode=disable" +
			"&load_balance_hosts=random&fallback_application_name=shop&ssl_min_protocol_version=TLSv1.3&ssl_max_protocol_version=TLSv1.3" +
			"&sslcompression=0&sslcertmode=allow&gssdelegation=0&replication=0&requiressl=0&client_encoding=auto&connect_timeout=9" +
			"&target_session_attrs=primary&channel_binding=prefer&sslsni=1&options=-c%20work_mem%3D7MB": "shop 7MB",
		plain + "&application_name=bank&fallback_application_name=shop&work_mem=8MB":            "bank 8MB",
		plain + "&application_name=a+b%2B&options=-c+work_mem%3D9MB":                            "a b+ 9MB",
		plain + "&host=localhost&hostaddr=127.0.0.1":                                            "holdfast 4MB",
		"postgres://holdfast@" + url.PathEscape(directory) + ":" + port + "/postgres?" + schema: "holdfast 4MB",
		"host=127.0.0.1 port=" + port + " user=holdfast dbname=postgres " + schema:              "holdfast 4MB",
		"service=mine servicefile=" + services + " " + schema:                                   "holdfast 4MB",
	} {
		var got string
		node := join(t, address).cluster
		must(t, node.pool.QueryRow(t.Context(), `SELECT current_setting('application_name') || ' ' || current_setting('work_mem')`).Scan(&got))
		if _, err := LocalIP(t.Context(), address); got != want || err != nil || node.Lineage() != w.cluster.Lineage() {
			t.Errorf("%s: got %q and %v, want %q in the same cluster", address, got, err, want)
		}
	}
}

func TestParametersWithoutEffectAreLogged(t *testing.T) {
	t.Setenv("PGSSLCRL", "list")
	var log journal
	join(t, newURL(t)+"&statement_timeout=5&search_path=mine&options=-c%20jit%3Don", log.set)
	for _, want := range []string{"statement_timeout in the address", "search_path in the address", "jit in the address", "PGSSLCRL is not read"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("want %q, got %s", want, &log)
		}
	}
}
