//go:build integration

package bench

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestReplicasAreMeasuredBesideADataDirectory(t *testing.T) {
	fulltest.Drill(t)
	directory := diskDirectory(t)
	var out bytes.Buffer
	arguments := strings.Fields("--replicas 3 --concurrency 4 --keys 200 --duration 400ms --json --data")
	if err := command(t.Context(), append(arguments, directory), &out, os.Stderr); err != nil {
		t.Fatal(err)
	}
	var r result
	if err := json.NewDecoder(&out).Decode(&r); err != nil || r.Nodes != 3 || r.Errors != 0 || r.OpsPerSecond == 0 || r.Embedded == 0 {
		t.Errorf("got %+v, %v; want updates without errors on three nodes, and on a data directory", r, err)
	}
}
