//go:build integration

package doctest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The test runs the page's program as three processes, and kills them as the reader does.
func TestKeyValueServiceKeepsItsTableThroughKills(t *testing.T) {
	fulltest.Slow(t, "builds a program")
	const page = "docs/replica/service.md"
	dir := t.TempDir()
	source := filepath.Join(dir, "kv.go")
	write(t, source, blocks(page, contents(t, page))[0].text)
	file, err := program(source)
	if err != nil {
		t.Fatal(err)
	}

	peers := strings.Join([]string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}, ",")
	listen := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
	kills := make([]func(), len(listen))
	start := func(i int) {
		command := exec.Command(file, "-id", fmt.Sprint(i+1), "-peers", peers, "-listen", listen[i])
		command.Dir, command.Stderr = dir, os.Stderr
		if _, kills[i], err = livetest.Spawn(command); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(kills[i])
	}
	// The first answer that is no failure has to be right.
	want := func(i int, method, body, want string) {
		t.Helper()
		var status int
		var got string
		livetest.Eventually(t, "an answer", func() bool {
			status, got = sendForm(t, method, "http://"+listen[i]+"/colour", body)
			return status != 0 && !strings.HasPrefix(got, "timed out")
		})
		if !strings.Contains(fmt.Sprint(status, " ", got), want) {
			t.Fatalf("%s at node %d: got %d %q, want %q", method, i+1, status, got, want)
		}
	}

	for i := range listen {
		start(i)
	}
	want(0, http.MethodPut, "value=blue", "200 stored\n")
	want(2, http.MethodGet, "", "200 blue\n")
	want(1, http.MethodPut, "value="+strings.Repeat("x", 64<<10), "want at most 65536")

	for i := range listen {
		kills[i]()
		want((i+1)%3, http.MethodPut, fmt.Sprint("value=red", i), "200 stored\n")
		start(i)
		want(i, http.MethodGet, "", fmt.Sprintf("200 red%d\n", i))
	}

	for _, kill := range kills {
		kill()
	}
	for i := range listen {
		start(i)
	}
	want(1, http.MethodGet, "", "200 red2\n")
}

// sendForm returns the status and the body of a response, or 0 if there is none.
func sendForm(t *testing.T, method, address, form string) (status int, body string) {
	request, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(form))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, ""
	}
	return response.StatusCode, string(text)
}
