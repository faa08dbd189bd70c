package query_test

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

var (
	errSoldOut = holdfast.NewError("sold_out", holdfast.Conflict)
	sale       = holdfast.NewWorkflow[string, string]("sale")
)

// sales is an app whose runs fail. Their messages are equal in the first line.
func sales() *holdfast.App {
	return holdfast.NewApp("sales", holdfast.Expected(errSoldOut), sale.Handle(func(ctx *holdfast.WorkflowContext, do string) (string, error) {
		switch do {
		case "other":
			return "", holdfast.ErrDenied
		case "undo":
			ctx.OnFailure(func(*holdfast.WorkflowContext) error { return errSoldOut })
		case "clean":
			ctx.Cleanup(func(*holdfast.WorkflowContext) error { return holdfast.ErrUnavailable })
		}
		return "", errSoldOut.Withf("no rope\nis left")
	}))
}

func TestExpectedErrorsAreNoTroublesUnlessACompensationFails(t *testing.T) {
	s := start(t, inMemory(t, 2), sales())
	for _, id := range []string{"a", "b", "clean", "other", "undo"} {
		ask[any](s, "POST /v1/workflows/sale/"+id, `"`+id+`"`)
	}
	s.awaitCounts("sale failed 5")
	o, summary := get[answer.Overview](s, "/v1/overview"), func(t answer.Trouble) []any { return []any{t.Error.Code, t.Count, t.Key} }
	s.want(list(o.Expected, summary), "sold_out 2 a")
	s.want(list(o.Troubles, summary), "sold_out 2 clean, denied 1 other")
	for _, run := range get[answer.RunPage](s, "/v1/workflows").Workflows {
		if want := run.ID == "a" || run.ID == "b"; run.Expected != want {
			t.Errorf("%s: got expected %v, want %v", run.ID, run.Expected, want)
		}
	}
}

func TestExpectedErrorNeedsACode(t *testing.T) {
	err := holdfast.NewApp("shop", sales(), holdfast.Expected(errSoldOut, nil)).Validate()
	if err == nil || !strings.Contains(err.Error(), "error 2 of Expected is nil") {
		t.Errorf("got %v, want the place of the nil error", err)
	}
}
