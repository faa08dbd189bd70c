//go:build integration

package s3_test

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

// awaitMetrics waits for a state of the bucket, and checks its metrics.
func (n *node) awaitMetrics(state string) {
	n.r.Helper()
	if files := n.awaitState(state); files.Address != n.r.address {
		n.r.Errorf("got %+v, want %s", files, n.r.address)
	}
	n.r.await("the metrics have the state", func() bool {
		text := n.expect("GET", "/metrics", "", "", http.StatusOK, "")
		return slices.Equal(regexp.MustCompile(`(?m)^holdfast_files_state.* 1$`).FindAllString(text, -1), []string{`holdfast_files_state{state="` + state + `"} 1`})
	})
}

func (r *rig) states() {
	r.proxy.IgnoreConditions(true)
	r.refused("ignores the conditions", r.withFiles()...)
	r.proxy.IgnoreConditions(false)

	old, n := r.start(r.plain()...), r.start(r.withFiles()...)
	n.awaitMetrics(answer.FilesWaiting)
	old.expect("POST", claimPath, "", "", http.StatusConflict, "without --files")
	n.expect("POST", claimPath, "", "", http.StatusConflict, "no bucket yet")
	n.write(1, "text")
	old.stop()
	n.awaitMetrics(answer.FilesActive)
	n.expect("POST", claimPath, "", "", http.StatusNoContent, "")
	r.refused("start with --files "+r.address, r.plain()...)
	r.refused("start with --files "+r.address, r.withFiles("--files", r.address+"-other")...)

	n.compact()
	r.await("the log says that the bucket keeps erased data", func() bool { return strings.Contains(n.log.String(), "leaves the bucket after --files-keep") })
	r.awaitMoved()
	r.await("the metrics count the files", func() bool {
		text := n.expect("GET", "/metrics", "", "", http.StatusOK, "holdfast_files_cache_misses_total ")
		return strings.Contains(text, fmt.Sprintf("holdfast_files{place=\"bucket\"} %d\nholdfast_files{place=\"database\"} 0\n", len(r.namedObjects()))) &&
			regexp.MustCompile(`(?m)^holdfast_files_cache_bytes [1-9]`).MatchString(text)
	})

	object := r.namedObjects()[0]
	r.must(r.objects.Put(r.Context(), object[:strings.LastIndex(object, "-")]+"-claim", []byte(rand.Text())))
	n.awaitMetrics(answer.FilesForeign)
	n.write(2, "text")
	n.expect("POST", claimPath, "", "", http.StatusNoContent, "")
	n.expect("GET", "/v1/cluster", "", "", http.StatusOK, `"state":"active"`)

	r.proxy.SetDown(true)
	n.awaitMetrics(answer.FilesUnreachable)
	n.expect("GET", "/v1/overview", "", "", http.StatusOK, `"state":"unreachable"`)
	n.expect("GET", "/readyz", "", "", http.StatusOK, "")
	n.wantNotes(2, "text")
	if status, text := n.ask(r.Context(), "POST", claimPath, "", ""); status != http.StatusServiceUnavailable {
		r.Errorf("a claim in an outage: got %d %s, want 503", status, text)
	}
	r.proxy.SetDown(false)
	r.must(os.RemoveAll(r.cache)) // or the node would upload the objects again
	for _, name := range r.namedObjects() {
		r.must(r.objects.Delete(r.Context(), name))
	}
	n.expect("POST", claimPath, "", "", http.StatusConflict, "is missing")
}

// keys returns the flag for a file with keys.
func (r *rig) keys(ids ...string) string {
	name, text := filepath.Join(r.TempDir(), "keys"), ""
	for _, id := range ids {
		text += id + " " + base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32s", id)) + "\n"
	}
	r.must(os.WriteFile(name, []byte(text), 0o600))
	return "--encryption-keys=" + name
}

// search counts the objects and the files of the cache that have a text. No node runs.
func (r *rig) search(text string) (objects, copies int) {
	r.Helper()
	names, err := r.objects.Names(r.Context(), "")
	r.must(err)
	for _, name := range names {
		content, _, err := r.objects.Get(r.Context(), name)
		if r.must(err); bytes.Contains(content, []byte(text)) {
			objects++
		}
	}
	names, err = filepath.Glob(filepath.Join(r.cache, "*", "*"))
	r.must(err)
	for _, name := range names {
		content, err := os.ReadFile(name)
		if r.must(err); bytes.Contains(content, []byte(text)) {
			copies++
		}
	}
	return objects, copies
}

func (r *rig) encryption() {
	plain, secret := rand.Text(), rand.Text()
	n := r.start(r.withFiles()...)
	n.awaitState(answer.FilesActive)
	n.write(1, plain)
	n.compact()
	n.stop()
	if objects, copies := r.search(plain); objects == 0 || copies == 0 {
		r.Fatalf("without keys: got the text in %d objects and %d copies, want it in both", objects, copies)
	}

	n = r.start(r.withFiles(r.keys("old"))...)
	n.awaitState(answer.FilesActive)
	n.write(2, secret)
	n.compact()
	r.awaitMoved()
	n.stop()
	r.refused(`key "old"`, r.withFiles()...)
	r.refused(`key "old"`, r.withFiles(r.keys("new"))...)

	before := r.namedObjects()
	r.cache = r.TempDir()
	n = r.start(r.withFiles(r.keys("old", "new"))...)
	r.await("all objects are rewritten", func() bool {
		return !slices.ContainsFunc(r.namedObjects(), func(name string) bool { return slices.Contains(before, name) }) &&
			get[answer.Overview](n, "/v1/overview").Store.OldKeyFiles == 0
	})
	r.awaitMoved()
	n.wantNotes(2, secret)
	n.stop()
	if objects, copies := r.search(secret); objects+copies > 0 {
		r.Errorf("with keys: got the text in %d objects and %d copies", objects, copies)
	}
	r.refused(`key "new"`, r.withFiles(r.keys("old"))...)

	dir := r.TempDir()
	r.run("cluster", "export", "--cluster", r.schema.URL, "--data", dir, r.keys("old", "new"))
	r.start("--data", dir, r.keys("new")).wantNotes(2, secret)
}

func (r *rig) transfers() {
	n := r.start(r.withFiles()...)
	n.awaitState(answer.FilesActive)
	n.write(1, "in files")
	n.compact()
	r.awaitMoved()
	n.expect("POST", "/v1/entities/note/late/write", "late", `"in the log"`, http.StatusOK, "1")
	n.Kill()

	dir := r.TempDir()
	withoutClient := server.Transfer{Export: true, Cluster: r.schema.URL, DataDir: dir}
	r.await("the database has noticed the kill", func() bool {
		err := withoutClient.Run(r.Context(), nil, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "stop all nodes") && !strings.Contains(err.Error(), "pass s3.Files()") {
			r.Fatalf("an export without a client: got %v, want the name of the option", err)
		}
		return strings.Contains(err.Error(), "pass s3.Files()")
	})
	r.run("cluster", "export", "--cluster", r.schema.URL, "--data", dir)
	r.withoutBucket(2, "--data", dir)

	if output, err := r.try("cluster", "import", "--cluster", r.schema.URL, "--data", dir); err == nil || !strings.Contains(output, "is not empty") {
		r.Fatalf("an import into the old schema: got %v and %q, want a refusal", err, output)
	}
	r.refused("the data was moved", r.withFiles()...)
	r.execute(`DELETE FROM transfer`) // as the guide says for a target that is lost
	n = r.start(r.withFiles()...)
	n.wantNotes(1, "in files")
	n.stop()

	old := r.namedObjects()
	r.schema = r.newSchema()
	r.run("cluster", "import", "--cluster", r.schema.URL, "--data", dir, fmt.Sprint("--groups=", groups))
	r.withoutBucket(3, r.plain()...)

	r.conn = r.connect()
	n = r.start(r.withFiles()...) // with the address and the cache of the old cluster
	r.awaitMoved()
	n.wantNotes(3, "in files")
	for _, name := range old {
		_, _, err := r.objects.Get(r.Context(), name)
		r.must(err)
	}
}

// withoutBucket checks that a server has the notes in the newest format, and writes them, without a request to the bucket.
func (r *rig) withoutBucket(write int, flags ...string) {
	r.Helper()
	before := r.proxy.Requests(http.MethodGet) + r.proxy.Requests(http.MethodPut)
	n := r.start(flags...)
	n.wantNotes(write-1, "in files")
	n.wantNote("late", note{1, "in the log"})
	n.write(write, "in files")
	format := get[answer.Overview](n, "/v1/overview").Format
	n.stop()
	if requests := r.proxy.Requests(http.MethodGet) + r.proxy.Requests(http.MethodPut) - before; format != msg.FormatNewest || requests > 0 {
		r.Errorf("%q: got format %d and %d requests to the bucket, want %d and none", flags, format, requests, msg.FormatNewest)
	}
}
