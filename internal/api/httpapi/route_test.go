package httpapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the server does what the table of operations promises to its clients. Method: compare each row with its route.

func TestEachOperationHasOneRouteThatDescribesItsParameters(t *testing.T) {
	all := slices.Concat(entityRoutes(), workflowRoutes(), serverRoutes(), sessionRoutes())
	for _, row := range operations.All() {
		if strings.HasPrefix(row.Path, operations.DeploymentsPath) { // the front end for services has these
			continue
		}
		found := slices.DeleteFunc(slices.Clone(all), func(x route) bool { return x.row.String() != row.String() })
		if len(found) != 1 {
			t.Errorf("%s: got %d routes, want one", row, len(found))
			continue
		}

		x := found[0]
		var described []string
		for _, p := range x.takes {
			if name, _ := p["name"].(string); p["in"] == "query" {
				described = append(described, name)
			}
		}
		if got := strings.Join(described, " "); got != row.Parameters {
			t.Errorf("%s: the route describes the parameters %q, want %q", row, got, row.Parameters)
		}

		if x.forHandler != nil {
			x.forHandler(&x, &msg.Kind{}, &msg.Handler{Mode: msg.ModeUpdate})
		}
		takesKey := slices.ContainsFunc(x.takes, func(p object) bool { return p["$ref"] == onceHeader["$ref"] })
		if row.Name != "" && takesKey != (row.Effect == operations.Identified) {
			t.Errorf("%s: the route documents an idempotency key: %t, but the row has the effect %d", row, takesKey, row.Effect)
		}
	}
}
