//go:build integration

package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// wantWarning runs a command that succeeds, and compares its standard error. An empty text means no warning.
func wantWarning(t *testing.T, address, line, text string) {
	t.Helper()
	got := runAt(t, address, "", strings.Fields(line)...)
	if got.code != 0 || !strings.Contains(got.stderr, text) || text == "" && got.stderr != "" || strings.Contains(got.stdout, "warning") {
		t.Errorf("%s: got %+v, want success and the warning %q", line, got, text)
	}
}

func TestTerminationOfACopyWarnsUnlessTheServerRunsThatWorkflowItself(t *testing.T) {
	t.Parallel()
	const kind = `{"kinds":[{"name":"remote.ssh.job",%s}]}`
	for kinds, warning := range map[string]string{
		fmt.Sprintf(kind, `"form":"workflow","application":"ssh"`): "its run of job in application ssh continues",
		fmt.Sprintf(kind, `"form":"unknown"`):                      "its run of job in another application continues",
		"no list":                                                  "its run of job in another application continues",
		fmt.Sprintf(kind, `"form":"workflow"`):                     "",
	} {
		s := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body := "{}"
			if strings.HasSuffix(r.URL.Path, "/kinds") {
				body = kinds
			}
			_, _ = io.WriteString(w, body)
		}))
		s.Start()
		wantWarning(t, s.URL, "workflow terminate remote.ssh.job j", warning)
		s.Close()
	}
}

func TestEventWithTooManyEntitiesFailsAtOnceAndForGood(t *testing.T) {
	t.Parallel()
	seats := holdfast.NewEntity[int]("seat")
	book := holdfast.NewEvent("book", func(count int) (refs []holdfast.Ref) {
		for n := range count {
			refs = append(refs, seats.Ref(fmt.Sprint(n)))
		}
		return refs
	})
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("hall", holdfast.On(seats, book, func(*holdfast.EventContext[int], int) error { return nil })))
	defer stop()
	c := holdfast.Dial("http://" + s.Addr())
	err := book.Raise(c.With(t.Context()), 257)
	if !errors.Is(err, holdfast.ErrInvalidArgument) || !errors.Is(err, holdfast.ErrResourceExhausted) {
		t.Errorf("got %v, want invalid_argument that still matches its former code", err)
	}
}
