package database

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/ports"
)

// PoolerForTest starts a PgBouncer before the server that ends with a test, or skips the test if
// PgBouncer is missing. Settings are lines of pgbouncer.ini such as "pool_mode = transaction". The
// result is the URL of the server through the pooler; its database pgbouncer is the console.
func (s *Server) PoolerForTest(t Test, settings ...string) string {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil {
			t.Skip("PgBouncer is missing: install it")
		}
	}
	address, err := s.startPooler(t, program, settings)
	if err != nil {
		t.Fatal(err)
	}
	return "postgres://holdfast@" + address + "/postgres"
}

func (s *Server) startPooler(t Test, program string, settings []string) (address string, err error) {
	port, err := ports.Reserve()
	if err != nil {
		return "", err
	}
	t.Cleanup(port.Release)
	ini, users := filepath.Join(s.dir, fmt.Sprint("pgbouncer-", port.Number(), ".ini")), filepath.Join(s.dir, "users.txt")
	text := fmt.Sprintf("[databases]\n* = host=127.0.0.1 port=%d\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\n"+
		"unix_socket_dir =\nauth_type = trust\nauth_file = %s\nadmin_users = holdfast\n%s\n", s.port.Number(), port.Number(), users, strings.Join(settings, "\n"))
	for name, content := range map[string]string{ini: text, users: `"holdfast" ""` + "\n"} {
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			return "", err
		}
	}
	var log output
	process, err := launcher.Start(launcher.Config{Command: []string{program, ini}, Stdout: &log, Stderr: &log, OwnGroup: true, Credential: s.credential})
	if err != nil {
		return "", err
	}
	t.Cleanup(process.Kill)
	for end := time.After(startTimeout); !strings.Contains(log.String(), "process up"); {
		select {
		case <-process.Exited():
			return "", fmt.Errorf("PgBouncer ended: %s", log.String())
		case <-end:
			return "", fmt.Errorf("PgBouncer does not listen: %s", log.String())
		case <-time.After(5 * time.Millisecond):
		}
	}
	return port.Address(), nil
}
