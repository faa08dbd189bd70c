package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// printInvocations prints the open invocations of an overview, which may be nil.
func printInvocations(w io.Writer, open *answer.Invocations) {
	if open == nil {
		return
	}
	fmt.Fprintln(w, "\nSERVICE\tHANDLER\tCONDITION\tOPEN\tOLDEST\tITS KEY\tITS ERROR")
	for _, c := range open.Handlers {
		failure := ""
		if c.Error != nil {
			failure = c.Error.Message
		}
		key := c.Key
		if c.Scope != "" {
			key = strings.TrimSpace(key + " (scope " + c.Scope + ")")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\t%s\n", cell(c.Service), cell(c.Handler), c.Condition, c.Count, clock(c.Oldest), cell(key), cell(failure))
	}
	if open.Uncounted > 0 {
		fmt.Fprintf(w, "and %d newer invocations: see holdfast workflows --is active --attribute service=NAME\n", open.Uncounted)
	}
}

// exampleOf returns the key of a trouble's example, for an invocation behind its service, key and handler.
func exampleOf(t *answer.Trouble) string {
	if t.Invoked == "" {
		return printable(t.Key)
	}
	return printable(t.Invoked + " " + t.Key)
}
