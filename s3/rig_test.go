//go:build integration

package s3_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket/buckettest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: whole servers work with their files in a bucket. Method: processes of a program with s3.Files, a real
// database, and SeaweedFS behind a proxy.

var _ = fulltest.Waiting()

func TestServersWithABucket(t *testing.T) {
	fulltest.Slow(t, "starts SeaweedFS")
	t.Parallel()
	db, store := database.ForTest(t), bucket.ForTest(t)
	for name, test := range map[string]func(*rig){
		"KeepEachUpdateThroughMoveOutageAndKills": (*rig).drill,
		"StoreNoPlainTextAndRotateKeys":           (*rig).encryption,
		"AreExportedAndImported":                  (*rig).transfers,
		"ReportItsStateAndClaimIt":                (*rig).states,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newRig(t, db, store))
		})
	}
}

// rig is a cluster with a schema and a prefix of its own.
type rig struct {
	*testing.T
	db             *database.Server
	schema         *database.Schema
	conn           *pgx.Conn
	store          *bucket.Server
	prefix         string
	address, cache string
	endpoint       bucket.Endpoint   // of the next process; usually the proxy
	proxy          *buckettest.Proxy // of the processes
	objects        host.Bucket       // without the faults of proxy
}

func newRig(t *testing.T, db *database.Server, store *bucket.Server) *rig {
	r := &rig{T: t, db: db, store: store, prefix: path.Base(t.Name()), proxy: buckettest.NewProxy(t, store), cache: t.TempDir()}
	r.address, r.objects = store.Address(r.prefix), store.Proxy(t).Client(r.prefix)
	r.endpoint = r.proxy.Endpoint
	r.schema = r.newSchema()
	r.conn = r.connect()
	return r
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *rig) newSchema() *database.Schema {
	schema, err := database.NewSchema(r.Context(), r.db.URL(), "files")
	r.must(err)
	return schema
}

func (r *rig) connect() *pgx.Conn {
	conn, err := r.schema.Connect(r.Context())
	r.must(err)
	r.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (r *rig) count(from string) (n int) {
	r.Helper()
	r.must(r.conn.QueryRow(r.Context(), "SELECT count(*) FROM "+from).Scan(&n))
	return n
}

// await polls slowly, because most conditions cost a request.
func (r *rig) await(what string, holds func() bool) {
	r.Helper()
	began := time.Now()
	for ; !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > patience || r.Failed() {
			r.Fatalf("after %v, still not: %s", time.Since(began), what)
		}
	}
	r.Logf("%s: after %v", what, time.Since(began).Round(time.Millisecond))
}

// namedObjects returns the names of the objects that manifests name.
func (r *rig) namedObjects() []string {
	r.Helper()
	rows, _ := r.conn.Query(r.Context(), `SELECT (SELECT id FROM cluster) || '-' || lpad(to_hex(key), 16, '0') FROM store_file JOIN store_object USING (key) WHERE named`)
	names, err := pgx.CollectRows(rows, pgx.RowTo[string]) // it returns the error of Query
	r.must(err)
	return names
}

const namedInDatabase = `store_file WHERE named AND key IN (SELECT key FROM store_slice)`

func (r *rig) awaitMoved() {
	r.Helper()
	r.await("all files are in the bucket", func() bool { return r.count(namedInDatabase) == 0 && len(r.namedObjects()) > 0 })
}

// plain returns the flags of a node without a bucket.
func (r *rig) plain(more ...string) []string {
	return append([]string{"--cluster", r.schema.URL, fmt.Sprint("--partitions=", groups), fmt.Sprint("--groups=", groups)}, more...)
}

// withFiles returns the flags of a node with the bucket.
func (r *rig) withFiles(more ...string) []string {
	return append(r.plain("--files", r.address, "--files-keep=7d", "--files-cache", r.cache), more...)
}

func (r *rig) environment() []string { return append(r.endpoint.Env(), programVariable+"=1") }

// try runs a command of the program, and returns its output.
func (r *rig) try(arguments ...string) (string, error) {
	line := launcher.Self(arguments...)
	command := exec.CommandContext(r.Context(), line[0], line[1:]...)
	command.Env = append(os.Environ(), r.environment()...)
	output, err := command.CombinedOutput()
	return string(output), err
}

func (r *rig) run(arguments ...string) {
	r.Helper()
	if output, err := r.try(arguments...); err != nil {
		r.Fatalf("%q: %v\n%s", arguments, err, output)
	}
}

// node is a process that serves.
type node struct {
	*child.Server
	r   *rig
	log *child.Log
}

func (r *rig) launch(flags []string) (*node, error) {
	r.Helper()
	n := &node{r: r, log: new(child.Log)}
	command := launcher.Self(slices.Concat([]string{"serve", "--listen=127.0.0.1:0", "--log-format=json"}, flags)...)
	var err error
	n.Server, err = child.Start(child.Config{Command: command, Environment: r.environment(), Log: n.log})
	r.must(err)
	r.Cleanup(func() {
		if n.Kill(); r.Failed() {
			r.Logf("log of %s with %q:\n%s", n.Address(), flags, strings.Join(n.log.Last(20), "\n"))
		}
	})
	return n, n.Wait(r.Context())
}

func (r *rig) start(flags ...string) *node {
	r.Helper()
	n, err := r.launch(flags)
	r.must(err)
	return n
}

// refused checks that a process ends at its start, with a text.
func (r *rig) refused(want string, flags ...string) {
	r.Helper()
	if n, err := r.launch(flags); err == nil || n.Code() <= 0 || !strings.Contains(n.log.String(), want) {
		r.Fatalf("%q: got %v, want a refusal with %q", flags, err, want)
	}
}

func (n *node) stop() {
	if n.r.Helper(); !n.Stop(patience) || n.Code() != 0 {
		n.r.Fatalf("the shutdown has failed: %v", n.Err())
	}
}

// ask returns the status 0 and the error if there is no answer. The idempotency key may be empty.
func (n *node) ask(ctx context.Context, method, path, key, body string) (status int, text string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.Address()+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, strings.TrimSpace(string(content))
}

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: writers}}

// mayPass reports whether a request with this status can succeed later.
func mayPass(status int) bool {
	return slices.Contains([]int{0, http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout}, status)
}

// expect repeats a request until its answer is final, and checks status and a part of the text.
func (n *node) expect(method, path, key, body string, status int, part string) (text string) {
	n.r.Helper()
	got, text := n.ask(n.r.Context(), method, path, key, body)
	for end := time.Now().Add(patience); mayPass(got) && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		got, text = n.ask(n.r.Context(), method, path, key, body)
	}
	if got != status || !strings.Contains(text, part) {
		n.r.Fatalf("%s %s: got %d %.500s, want %d with %.200q", method, path, got, text, status, part)
	}
	return text
}

func get[T any](n *node, path string) (value T) {
	n.r.Helper()
	n.r.must(json.Unmarshal([]byte(n.expect("GET", path, "", "", http.StatusOK, "")), &value))
	return value
}

func (n *node) awaitState(state string) (files *answer.ClusterFiles) {
	n.r.Helper()
	n.r.await("the bucket is "+state, func() bool {
		files = get[answer.Cluster](n, "/v1/cluster").Files
		return files.State == state && (files.Problem == "") == (state == answer.FilesActive) // a new node waits without a problem
	})
	return files
}

// fewNotes are enough for all partitions.
const fewNotes = 24

// write gives some notes a text, in their write with a number.
func (n *node) write(number int, text string) {
	n.r.Helper()
	for key := range fewNotes {
		n.expect("POST", fmt.Sprint("/v1/entities/note/", key, "/write"), fmt.Sprint(key, "-", number), `"`+text+`"`, http.StatusOK, fmt.Sprint(number))
	}
}

// wantNotes checks the notes of write.
func (n *node) wantNotes(number int, text string) {
	n.r.Helper()
	for key := range fewNotes {
		n.wantNote(fmt.Sprint(key), note{number, text})
	}
}

func (n *node) wantNote(key string, want note) {
	n.r.Helper()
	n.expect("GET", "/v1/entities/note/"+key, "", "", http.StatusOK, fmt.Sprintf(`{"Writes":%d,"Text":%q}`, want.Writes, want.Text))
}

// compact leaves the state only in files.
func (n *node) compact() {
	n.r.Helper()
	n.expect("POST", "/v1/compact", "", "", http.StatusOK, `"bucket_keep_ms":`)
}
