//go:build integration

package cli

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: files are read as people save them, the text of users drives no terminal, and errors
// are bounded. Method: whole command lines, against a server where the answer matters.

const drivingText = "no\x1b[2J\x1b]0;title\a\rall is well\u009b2J\u202e"

// windowsForms returns a text as Notepad and PowerShell save it.
func windowsForms(text string) map[string]string {
	text = "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	return map[string]string{"UTF-8": text, "UTF-16": string(wide)}
}

func drivesTerminal(o outcome) bool {
	return strings.ContainsFunc(o.stdout+o.stderr, func(c rune) bool { return c != '\n' && c != '\t' && terminal.IsControl(c) })
}

func TestInputIsReadAsWindowsSavesIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "input.json")
	for name, saved := range windowsForms("[\n\"ü\"]\n") {
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, argument := range []string{"-", "@" + file} {
			door := always(msg.Reply{})
			got := runCommand(t, door, saved, "call", "cart", "a", "add", argument)
			if got.code != 0 || string(door.asked[0].Payload.Body) != "[\n\"ü\"]" {
				t.Errorf("%s in %s: got %+v and %+v", argument, name, got, door.asked)
			}
		}
	}
	got := runCommand(t, always(msg.Reply{}), "SELECT 1\nWHERE key = 'Gr\xfc\xdfe'", "sql", "-")
	if got.code != 2 || !strings.Contains(got.stderr, "line 2 of the input is not valid UTF-8") {
		t.Errorf("a query in Windows-1252: got %+v, want a refusal", got)
	}
}

func TestCharacterOfAWordProcessorIsNamed(t *testing.T) {
	for input, want := range map[string]string{`{“a”: 1}`: "U+201C '“'", "[1,\u00a02]": "U+00A0"} {
		if got := runCommand(t, always(msg.Reply{}), input, "call", "cart", "a", "add", "-"); !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want %s", input, got, want)
		}
	}
}

func TestTokensFileInWindows1252IsRefused(t *testing.T) {
	file := accesstest.NewSite(t).Write("tokens", []byte(`{"name":"a","role":"call","certificate":true,"prefix":"m`+"\xfc"+`ller/"}`))
	if got := runAt(t, "", "", "token", "list", "--tokens", file); !strings.Contains(got.stderr, "line 1 of the tokens file: it is not valid UTF-8") {
		t.Errorf("got %+v, want a refusal", got)
	}
}

func TestSecretsAreReadAsWindowsSavesThem(t *testing.T) {
	for name := range windowsForms("") {
		site := accesstest.NewSite(t)
		site.Admit("w1", access.Operate)
		token, keys := site.Write("token", []byte(site.Token("ada", access.Operate)+"\n")), filepath.Join(t.TempDir(), "keys")
		cert, key := site.Issue("w1")
		if err := keyring.Add(keys, "first"); err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{site.Tokens, site.TLSCert, site.TLSKey, site.TLSClientCA, token, keys, cert, key} {
			text, _ := os.ReadFile(file)
			if err := os.WriteFile(file, []byte(windowsForms(string(text))[name]), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := runAt(t, "", "", "key", "add", "second", "--encryption-keys", keys); got.code != 0 {
			t.Errorf("add a key to a file in %s: got %+v", name, got)
		}
		s, err := server.New(server.Config{App: oldNotes(), DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
			Access: server.Access(site.Config), EncryptionKeys: keys})
		if err != nil {
			t.Fatal(err)
		}
		livetest.Serve(t, s)
		for want, login := range map[string][]string{
			"ada has the role": {"--token-file", token}, "w1 has the role": {"--client-cert", cert, "--client-key", key}, "several lines": {"--token-file", cert},
		} {
			if got := runAt(t, s.Addr(), "", append(login, "--tls-ca", site.TLSClientCA, "whoami")...); !strings.Contains(got.stdout+got.stderr, want) {
				t.Errorf("%v in %s: got %+v, want %q", login, name, got, want)
			}
		}
	}
}

func TestTextOfUsersDrivesNoTerminal(t *testing.T) {
	write := holdfast.NewUpdate[string, string](holdfast.NewEntity[string]("note"), "write")
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("notes",
		write.Handle(func(ctx *holdfast.UpdateContext[string], text string) (string, error) {
			ctx.State = text
			return text, nil
		}),
		holdfast.NewWorkflow[string, int]("fail").Handle(func(_ *holdfast.WorkflowContext, text string) (int, error) {
			return 0, holdfast.ErrDenied.Withf("%s", text)
		})))
	defer stop()
	input, _ := json.Marshal(drivingText)
	words := strings.NewReplacer("KEY", drivingText, "INPUT", string(input))
	for _, line := range []string{
		"call note KEY write INPUT", "send note KEY write INPUT --delay 1h --json", "get note KEY", "details note KEY", "list note", "list note --details",
		"timers", "waiting", "workflow start fail KEY INPUT --wait", "workflows", "workflow list fail", "workflow describe fail KEY", "workflow history fail KEY", "overview",
	} {
		arguments := strings.Fields(line)
		for i := range arguments {
			arguments[i] = words.Replace(arguments[i])
		}
		for _, arguments := range [][]string{arguments, append(slices.Clip(arguments), "--json")} {
			got := runAt(t, s.Addr(), "", arguments...)
			if drivesTerminal(got) || !strings.HasPrefix(line, "send") && !strings.Contains(got.stdout+got.stderr, `\u202e`) {
				t.Errorf("%q: got %q and %q, want the controls as escapes", arguments, got.stdout, got.stderr)
			}
		}
	}
	for _, arguments := range [][]string{{"list", "note"}, {"call", "note", "a", "write", string(input), "--json"}} {
		var got string
		if err := json.Unmarshal([]byte(mustRun(t, s, arguments...)), &got); got != drivingText {
			t.Errorf("%q: got %q, %v, want JSON of the same value", arguments, got, err)
		}
	}
}

func TestBinaryAnswerIsUnchangedInAPipe(t *testing.T) {
	body := []byte("\x1b\x00\xff\r\xe2")
	got := runCommand(t, always(msg.Reply{Found: true, Payload: msg.Payload{ContentType: "application/protobuf", Body: body}}), "", "call", "cart", "a", "add")
	if !bytes.Equal([]byte(got.stdout), body) {
		t.Errorf("got %+v, want %q", got, body)
	}
}

// linesWith returns the lines of a command and of those below it that have a value in one place.
func linesWith(cmd *cobra.Command, value string) (lines [][]string) {
	if slices.Contains([]string{"serve", "cloudstate", "new"}, cmd.Name()) { // they would start or build a program
		return [][]string{{cmd.Name(), "--" + value}}
	}
	plain := strings.Fields(cmd.CommandPath())[1:]
	first := len(plain)
	for _, word := range strings.Fields(cmd.Use)[1:] {
		if word != strings.ToUpper(word) {
			break
		}
		plain = append(plain, "1")
	}
	for i := first; i <= len(plain); i++ {
		lines = append(lines, slices.Concat(plain[:i], []string{value}, plain[min(i+1, len(plain)):]))
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "server" { // it would be looked up
			lines = append(lines, slices.Concat(plain, []string{"--" + f.Name + "=" + value}))
		}
	})
	for _, below := range cmd.Commands() {
		lines = append(lines, linesWith(below, value)...)
	}
	return lines
}

func TestErrorOfEachCommandIsShortAndDrivesNoTerminal(t *testing.T) {
	t.Chdir(t.TempDir())
	huge := strings.Repeat("x\u009b", 4000)
	s := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{Err: &msg.Error{Code: "no", Message: drivingText + huge}})}))
	defer s.Close()
	lines := linesWith((&commands{process: Process{Getenv: func(string) string { return "" }}}).root(), huge)
	if len(lines) < 200 {
		t.Fatalf("got %d lines, want some for each command", len(lines))
	}
	for _, line := range lines {
		if got := runAt(t, s.URL, "", line...); len(got.stderr) > 2*excerpt.BytesMax || drivesTerminal(got) {
			t.Errorf("%.30q: got %d bytes: %.300q", line, len(got.stderr), got.stderr)
		}
	}
}

func TestCodeOfAnErrorIsPrintedOnce(t *testing.T) {
	for message, want := range map[string]string{
		"no_paper": "no_paper", "no paper": "no_paper", "print: no_paper": "print: no_paper", "print: no_paper: tray 2": "print: no_paper: tray 2",
		"tray 2": "no_paper: tray 2",
	} {
		got := runCommand(t, always(msg.Reply{Err: &msg.Error{Code: "no_paper", Message: message}}), "", "call", "printer", "a", "print")
		if got.stderr != "holdfast: "+want+"\n" {
			t.Errorf("%q: got %+v, want %q", message, got, want)
		}
	}
}
