//go:build integration

package bench

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

func TestAgeingServerPrintsTenLines(t *testing.T) {
	for _, workload := range []string{workloadHistory, workloadExpiry} {
		stdout, stderr, err := runBench(t, t.Context(), "--workload", workload, "--keys", "50", "--concurrency", "3", "--duration", "20ms", "--json")
		lines := strings.Split(strings.TrimSpace(stdout), "\n")
		if err != nil || len(lines) != historyLines {
			t.Fatalf("%s: got %d lines and %v, want 10\n%s", workload, len(lines), err, stderr)
		}
		for n, line := range lines {
			var r historyResult
			if err := json.Unmarshal([]byte(line), &r); err != nil || r.OpsPerSecond <= 0 || r.LogBytesPerOp <= 0 || r.DataBytes <= 0 {
				t.Errorf("a figure is missing: %s: %v", line, err)
			}
			if want := uint64(5 * (n + 1)); workload == workloadHistory && r.Runs != want {
				t.Errorf("line %d has %d runs, want %d", n+1, r.Runs, want)
			}
		}
	}
}

func TestHistoryComesBeforeTheMeasurement(t *testing.T) {
	const runs, recordsPerRun = 70, 7
	b := &bench{options: Options{History: runs}, progress: new(progress)}
	e, err := b.startEnvironment(t.Context(), diskDirectory(t), 0, 0, 1, warnings(t.Output()))
	if err != nil {
		t.Fatal(err)
	}
	before := e.log.written()
	err = b.prepare(t.Context(), new(workload), e)
	if got := e.log.written().minus(before).records; err != nil || got < runs*recordsPerRun {
		t.Errorf("got %d records and %v, want those of %d runs", got, err, runs)
	}
	if err := e.close(); err != nil {
		t.Error(err)
	}
}

func TestAgeingClusterReportsItsWAL(t *testing.T) {
	db := database.ForTest(t)
	var out strings.Builder
	arguments := strings.Fields("--workload order-history --groups 2 --keys 50 --json")
	err := command(t.Context(), append(arguments, "--cluster", db.URL(), "--data", diskDirectory(t)), &out, t.Output())
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if err != nil || len(lines) != historyLines {
		t.Fatalf("got %d lines and %v, want 10", len(lines), err)
	}
	var wal, log float64
	for _, line := range lines {
		var r historyResult
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.Files != inDatabase {
			t.Errorf("got %s and %v, want files in the database", line, err)
		}
		wal += r.WALPerOp
		log += r.LogBytesPerOp
	}
	if log <= 0 || wal < log {
		t.Errorf("got %.0f bytes of WAL for %.0f of log, want more", wal, log)
	}
}
