package httpapi

import (
	"context"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// withNearest adds the nearest name to the error about an unknown one. The caller must have the right to list the names.
func withNearest(err *msg.Error, name string, known func() []string) *msg.Error {
	if err == nil || err.Code != msg.CodeNotFound || !strings.HasPrefix(err.Message, "there is no ") || !strings.Contains(err.Message, strconv.Quote(name)) {
		return err
	}
	return msg.NotFound("%s%s", err.Message, spelling.Suggest(name, known()))
}

// connectionNames returns the names in the list "sources" or "sinks", or none after a failure.
func connectionNames(ctx context.Context, o connect.Operator, list string) (names []string) {
	o.NoLag = true
	if list == "sinks" {
		sinks, _ := o.Sinks(ctx)
		for _, s := range sinks {
			names = append(names, s.Name)
		}
		return names
	}
	sources, _ := o.Sources(ctx)
	for _, s := range sources {
		names = append(names, s.Name)
	}
	return names
}
