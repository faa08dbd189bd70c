//go:build integration

package runner_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli/runner"
)

func TestFilesOfTheClientDirectoryReplaceVariables(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "secret")
	variables := map[string]string{runner.ClientDirectory: directory, "HOLDFAST_SERVER": "default:1", "HOLDFAST_TOKEN": "own"}
	expect := func(want string) {
		t.Helper()
		getenv, err := runner.Environment(func(name string) string { return variables[name] })
		var got string
		if err != nil {
			got = err.Error()
		} else {
			got = getenv("HOLDFAST_SERVER") + "|" + getenv("HOLDFAST_TOKEN") + "|" + getenv("HOLDFAST_TOKEN_FILE") + "|" + getenv("HOLDFAST_TLS_CA") + "|"
		}
		if got = strings.ReplaceAll(got, directory, "DIR"); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	write := func(name, text string) { os.WriteFile(filepath.Join(directory, name), []byte(text), 0o600) }
	expect("DIR: no such file")
	os.Mkdir(directory, 0o700)
	write("kafka_brokers", "kafka:9092")
	expect("default:1|own|||")
	os.Symlink("lost", filepath.Join(directory, "server"))
	expect("DIR/server: no such file")
	write("lost", "\n")
	expect("DIR/server is empty")
	write("lost", "other:2\r\n")
	write("token", "secret")
	write("ca.crt", "")
	expect("other:2||DIR/token|DIR/ca.crt|")
}
