//go:build integration

package doctest

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// printedAddress is the address of the servers in the documents.
const printedAddress = "127.0.0.1:7070"

// parseCurl returns the request that curl sends for its arguments.
func parseCurl(words []string) (*http.Request, error) {
	method, body, target := "", "", ""
	header := http.Header{}
	for i := 0; i < len(words); i++ {
		if flag := words[i]; !strings.HasPrefix(flag, "-") {
			target = flag
			continue
		}
		if i+1 == len(words) {
			return nil, fmt.Errorf("curl %s lacks a value", words[i])
		}
		switch value := words[i+1]; words[i] {
		case "-X":
			method = value
		case "-d":
			body = value
		case "-H":
			name, text, _ := strings.Cut(value, ":")
			header.Set(name, strings.TrimSpace(text))
		default:
			return nil, fmt.Errorf("curl option %s is unknown to this test", words[i])
		}
		i++
	}
	if method == "" && body != "" {
		method = http.MethodPost
	}
	if body != "" && header.Get("Content-Type") == "" {
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	parsed, err := url.Parse(target)
	if err != nil || parsed.Host != printedAddress {
		return nil, fmt.Errorf("curl requests %s, want a server at %s", target, printedAddress)
	}
	request, err := http.NewRequest(method, target, strings.NewReader(body))
	if err == nil {
		request.Header = header
	}
	return request, err
}

// TestSessionsOfTheDocumentsRun serves the program of each document and runs
// its console blocks against it. Between two blocks the server is killed with
// SIGKILL and started again on the same data.
func TestSessionsOfTheDocumentsRun(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	sessions := map[string][]block{}
	all := documents(t)
	for _, b := range all {
		if b.language == "console" && !inTutorial(b) {
			sessions[b.document] = append(sessions[b.document], b)
		}
	}
	if len(sessions) == 0 {
		t.Fatal("found no session, want some")
	}
	for document, session := range sessions {
		t.Run(document, func(t *testing.T) {
			t.Parallel()
			program, data := buildProgram(t, document, all), t.TempDir()
			for _, b := range session {
				runSession(t, program, data, b)
			}
		})
	}
}

func runSession(t *testing.T, program, data string, b block) {
	list, err := commands(b)
	if err != nil {
		t.Fatal(err)
	}
	server := startServer(t, program, data)
	defer server.Kill()
	for _, c := range list {
		var got string
		switch c.words[0] {
		case "curl":
			got, err = curl(server.Address(), c.words[1:])
		case "holdfast":
			got, err = runHoldfast(t.Context(), server.Address(), c)
		default:
			t.Fatalf("%s: a session runs only curl and holdfast, got %q", c.place, c.words)
		}
		if err != nil || !shows(c.output, got) {
			t.Errorf("%s: got (error %v)\n%s\nwant\n%s", c.place, err, got, c.output)
		}
	}
}

// shows reports whether a printed output is the real one. "…" stands for any text.
func shows(printed, got string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(unpadded(printed)), "…", ".*")
	return regexp.MustCompile("(?s)^" + pattern + "$").MatchString(unpadded(got))
}

// unpadded returns an output without the padding of its columns, whose widths depend on ids and times.
func unpadded(output string) string {
	var lines []string
	for line := range strings.Lines(strings.TrimSpace(output)) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

// buildProgram builds the first server of a document, or the counter if it has
// none.
func buildProgram(t *testing.T, document string, all []block) (file string) {
	t.Helper()
	var own []block
	for _, b := range all {
		if b.document == document && b.language == "go" && strings.Contains(b.text, "server.Main") {
			own = append(own, b)
			break
		}
	}
	if len(own) == 0 {
		file, err := program("./examples/counter")
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	list, err := programs(own)
	if err != nil {
		t.Fatal(err)
	}
	return buildSnippets(t, list[0])
}

func buildSnippets(t *testing.T, program snippets) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "program")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", file, "./"+program.dir)
	build.Dir = newModule(t, []snippets{program})
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", program.dir, err, out)
	}
	return file
}

// startServer starts a program in a process of its own and waits until it serves.
func startServer(t *testing.T, program, data string, flags ...string) *child.Server {
	t.Helper()
	log := new(child.Log)
	serve := []string{program, "serve", "--data", data, "--listen", "127.0.0.1:0", "--log-format", "json"}
	process, err := child.Start(child.Config{Command: append(serve, flags...), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	if err := process.Wait(t.Context()); err != nil {
		t.Fatalf("%v; the log of the server:\n%s", err, log)
	}
	return process
}

// curl sends the request of a curl command to an address and returns the body of the
// response.
func curl(address string, words []string) (string, error) {
	request, err := parseCurl(words)
	if err != nil {
		return "", err
	}
	request.URL.Host, request.Host = address, address
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
