package archtest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Commands, flags and routes are read from the built programs, as users find them.

// buildPrograms builds the command holdfast, and a program with server.Main.
func buildPrograms(t *testing.T, root string) (tool, program string) {
	t.Helper()
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s", "-o", dir, "./cmd/holdfast", "./internal/testkit/archtest/testdata/program")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "holdfast"), filepath.Join(dir, "program")
}

var (
	commandInHelp = regexp.MustCompile(`(?m)^  ([a-z][a-z0-9-]*) +\S`)
	// flagInHelp matches the help of cobra and of the packages flag and flaghelp. Its groups are the short form,
	// the name, and the beginning of a placeholder for the value.
	flagInHelp = regexp.MustCompile(`(?m)^(?:  -(\w), --|      --|  --?)(\w[\w-]*)( \S)?`)
)

// helpOf returns the help of a command, and reports whether the command exists.
func helpOf(t *testing.T, program string, command []string) (string, bool) {
	out, err := exec.CommandContext(t.Context(), program, slices.Concat(command, []string{"--help"})...).CombinedOutput()
	return string(out), err == nil
}

// toolAPI returns the lines of all commands of holdfast.
func toolAPI(t *testing.T, tool string) (lines []string) {
	var visit func(command []string, parentHelp string)
	visit = func(command []string, parentHelp string) {
		help, ok := helpOf(t, tool, command)
		if !ok || help == parentHelp { // the word was no command
			return
		}
		lines = append(lines, flagsIn(strings.Join(slices.Concat([]string{"holdfast"}, command), " "), help)...)
		for _, match := range commandInHelp.FindAllStringSubmatch(help, -1) {
			if word := match[1]; word != "holdfast" && word != "help" {
				visit(slices.Concat(command, []string{word}), help)
			}
		}
	}
	visit(nil, "")
	return lines
}

// programAPI returns the lines of the commands of server.Main.
func programAPI(t *testing.T, program string) (lines []string) {
	for _, command := range []string{"serve", "workflow check", "cluster import", "cluster export", "repartition", "version"} {
		if help, ok := helpOf(t, program, strings.Fields(command)); ok {
			lines = append(lines, flagsIn("PROGRAM "+command, help)...)
		}
	}
	return lines
}

// flagsIn returns the lines of a command and its flags. A flag with a value ends in "=". Flags that
// commands inherit are listed once.
func flagsIn(command, help string) []string {
	lines := []string{"command " + command}
	own, inherited, _ := strings.Cut(help, "\nGlobal Flags:")
	for owner, text := range map[string]string{command: own, "holdfast *": inherited} {
		for _, match := range flagInHelp.FindAllStringSubmatch(text, -1) {
			short, name := match[1], match[2]
			if name == "help" {
				continue
			}
			if match[3] != "" {
				name += "="
			}
			lines = append(lines, "command "+owner+" --"+name)
			if short != "" {
				lines = append(lines, "command "+owner+" -"+short)
			}
		}
	}
	return lines
}

// httpAPI returns the lines of the OpenAPI document that a program serves.
func httpAPI(t *testing.T, program string) []string {
	t.Helper()
	serve := exec.CommandContext(t.Context(), program, "--data", t.TempDir(), "--partitions=1", "--listen=127.0.0.1:0", "--log-format=json")
	log, _ := serve.StderrPipe()
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	defer serve.Wait()
	defer serve.Process.Kill()
	var entry struct{ Msg, Address string }
	for scanner := bufio.NewScanner(log); entry.Msg != "serving"; {
		if !scanner.Scan() || json.Unmarshal(scanner.Bytes(), &entry) != nil {
			t.Fatalf("the program does not serve: %s", scanner.Text())
		}
	}
	response, err := http.Get("http://" + entry.Address + "/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	document, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return routesIn(t, document)
}

type apiParameter struct {
	Ref      string `json:"$ref"`
	Name, In string
	Required bool
	Schema   struct{ Enum []any }
}

// routesIn returns the lines of an OpenAPI document: its routes with their statuses of success,
// their parameters and the values of these, and the members of its answers.
func routesIn(t *testing.T, text []byte) (lines []string) {
	t.Helper()
	var document struct {
		Paths      map[string]map[string]json.RawMessage
		Components struct {
			Parameters map[string]apiParameter
			Schemas    map[string]struct{ Properties map[string]any }
		}
	}
	if err := json.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	for address, methods := range document.Paths {
		for method, raw := range methods {
			var operation struct {
				Parameters []apiParameter
				Responses  map[string]any
			}
			if json.Unmarshal(raw, &operation) != nil { // the parameters of the path itself
				continue
			}
			route := "route " + strings.ToUpper(method) + " " + address
			for status := range operation.Responses {
				if status[0] == '2' {
					lines = append(lines, route+" answers "+status)
				}
			}
			for _, p := range operation.Parameters {
				if p.Ref != "" {
					p = document.Components.Parameters[path.Base(p.Ref)]
				}
				lines = append(lines, p.lines(route)...)
			}
		}
	}
	for name, schema := range document.Components.Schemas {
		for member := range schema.Properties {
			lines = append(lines, "member "+name+"."+member)
		}
	}
	return lines
}

func (p apiParameter) lines(route string) (lines []string) {
	if p.In == "path" {
		return nil
	}
	line := route + " " + p.In + " " + p.Name
	for _, value := range p.Schema.Enum {
		lines = append(lines, fmt.Sprintf("%s=%v", line, value))
	}
	if p.Required {
		line += " (required)"
	}
	return append(lines, line)
}
