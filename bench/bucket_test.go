//go:build integration

package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// TestFilesAreComparedWithABucketThatIsRemoved has variables that lead nowhere, which no node may use.
func TestFilesAreComparedWithABucketThatIsRemoved(t *testing.T) {
	fulltest.Drill(t)
	address, directory := database.ForTest(t).URL(), diskDirectory(t)
	t.Setenv("TMPDIR", directory)
	t.Setenv("AWS_ENDPOINT_URL_S3", "invalid")
	var out bytes.Buffer
	arguments := strings.Fields("--files --workload wal-wide,move,takeover --groups 2 --memory 32MiB --concurrency 64 --keys 2000 --duration 1s --json")
	if err := command(t.Context(), append(arguments, "--cluster", address, "--data", directory), &out, os.Stderr); errors.Is(err, bucket.ErrMissing) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range bytes.Lines(out.Bytes()) {
		var w walResult
		var p paused
		if err := errors.Join(json.Unmarshal(line, &w), json.Unmarshal(line, &p)); err != nil {
			t.Fatal(err)
		}
		got = append(got, w.Workload+" "+w.Files)
		if w.Workload == "wal-wide" && w.WALPerOp < 10*entityBytes || w.Workload != "wal-wide" && p.Moves == 0 {
			t.Errorf("got %s, want at least the bytes of an entity in the WAL, or a move", line)
		}
		if (w.WALShare*w.RateShare+p.PauseShare > 0) != (w.Files == inBucket) {
			t.Errorf("got %s, want shares in the lines of the bucket only", line)
		}
	}
	var want []string
	for _, name := range []string{"wal-wide", "move", "takeover-process", "takeover-machine"} {
		want = append(want, name+" database", name+" bucket")
	}
	if !slices.Equal(got, want) {
		t.Errorf("got lines %q, want %q", got, want)
	}
	if left, _ := filepath.Glob(filepath.Join(directory, "*")); len(left) > 0 {
		t.Errorf("got files %q after the run, want none", left)
	}
}

func TestBucketWithoutEndpointOrKeyIsRefused(t *testing.T) {
	for _, variables := range []map[string]string{{"AWS_ACCESS_KEY_ID": "key"}, {"AWS_ENDPOINT_URL_S3": "http://127.0.0.1:1"}} {
		if _, err := (&bucketAccess{Variables: variables}).open("s3://state/shop"); err == nil { // open sends no request
			t.Errorf("got a bucket for %v, want an error", variables)
		}
	}
}

func TestVerifiedUploadsAreComparedWithUnverifiedOnes(t *testing.T) {
	fulltest.Drill(t)
	var out bytes.Buffer
	arguments := strings.Fields("--files --files-unverified --workload wal-cold --keys 10000 --duration 10s --json")
	err := command(t.Context(), append(arguments, "--cluster", database.ForTest(t).URL(), "--data", diskDirectory(t)), &out, os.Stderr)
	if errors.Is(err, bucket.ErrMissing) {
		t.Skip(err)
	}
	t.Log(out.String())
	var unverified, verified walResult
	lines := json.NewDecoder(&out)
	if err := errors.Join(err, lines.Decode(&unverified), lines.Decode(&verified)); err != nil {
		t.Fatal(err)
	}
	if unverified.Files != inUnverifiedBucket || verified.Files != inBucket || verified.RateShare == 0 || unverified.BucketRequests == 0 || verified.BucketRequests == 0 {
		t.Errorf("got %+v and %+v, want both buckets with their requests, and the share of the rate", unverified, verified)
	}
}
