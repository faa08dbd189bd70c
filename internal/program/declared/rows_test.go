package declared

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// rowsOf returns the rows of an entity whose state is its root, or the error.
func rowsOf(r Rule, state string) string {
	r.Of = OfValues
	if err := r.Check("v"); err != nil {
		return err.Message
	}
	index := Index(func(_ *View, _ string, s *msg.Snapshot) (any, error) { return Decode(s.Root.Body) })
	result := index(&view.Call{Index: (&Declaration{Rule: r}).Index("v"), Ref: msg.Ref{Key: "app/a%20type/an/id"}, State: msg.Snapshot{Root: msg.Payload{Body: []byte(state)}}})
	if result.Err != nil {
		return result.Err.Error()
	}
	var lines []string
	list, _ := view.RowsOf(msg.Ref{Kind: "k", Key: "k"}, "", result.Changes[0].Value)
	for _, row := range list {
		at, _ := view.ParsePlace(row.Place)
		lines = append(lines, fmt.Sprintf("%s %s %s", at.Group, at.Order.JSON(), row.Value))
	}
	return strings.Join(lines, "; ")
}

func TestRuleMakesTheRowsOfAState(t *testing.T) {
	const room = `{"title":"T","at":"2030-01-02T03:04:05Z","roles":{"b":1,"a":2},"members":[{"user":"b","joinedAt":"9007199254740993","tags":["x","y"]},{"user":"a","joinedAt":1},{}]}`
	for want, r := range map[string]Rule{
		`an/id "" {"app":"app","type":"a type"}`:             {Group: "id", Values: []string{"app", "type"}},
		`a 1 {"t":"T"}; b 9007199254740993 {"t":"T"}`:        {Group: "state.members.user", Order: "state.members.joined_at", Values: []string{"t=state.title"}},
		`x "b" {"tags":"x"}; y "b" {"tags":"y"}`:             {Group: "state.members.tags", Order: "state.members.user", OrderType: view.TypeString, Values: []string{"state.members.tags"}},
		`T "" {"user":["b","a",null]}`:                       {Group: "state.title", Values: []string{"state.members.user"}},
		`a 2 {}; b 1 {}`:                                     {Group: "state.roles.*.key", Order: "state.roles.*.value"},
		`2 "2030-01-02T03:04:05Z" {}`:                        {Group: "state.roles.a", Order: "state.at", OrderType: view.TypeTime},
		``:                                                   {Group: "state.none.more"},
		`state.none is missing: want a number for the order`: {Group: "id", Order: "state.none"},
		`state.title is "T": want an object`:                 {Group: "state.title.more"},
		`state.roles is {"a":2,"b":1}: want a string, a number or a boolean for the group`: {Group: "state.roles"},
	} {
		if got := rowsOf(r, room); got != want {
			t.Errorf("%+v: got %s, want %s", r, got, want)
		}
	}
}

func TestWorkForAnEntityIsBounded(t *testing.T) {
	list := func(element string, n int) string { return "[" + strings.Repeat(element+",", n) + element + "]" }
	for state, want := range map[string]string{
		`{"a":` + list("1", view.RowsMax) + `,"b":1}`:         "more than 1000 rows",
		`{"a":` + list("null", stepsMax) + `}`:                "visit more than",
		strings.Repeat("[", 9950) + strings.Repeat("]", 9950): "levels",
		`{"a":"` + strings.Repeat("x", 2000) + `","b":1}`:     "the limit is 1024",
	} {
		if got := rowsOf(Rule{Group: "state.a", Order: "state.b"}, state); !strings.Contains(got, want) {
			t.Errorf("%.30s: got %.200s, want %s", state, got, want)
		}
	}
}

func TestBadRulesAreRefused(t *testing.T) {
	for want, r := range map[string]Rule{
		`group is ""`:           {},
		`group is "shop"`:       {Group: "shop"},
		`order is "state..a"`:   {Group: "id", Order: "state..a"},
		`a value is "id.a"`:     {Group: "id", Values: []string{"id.a"}},
		"a name of its own":     {Group: "id", Values: []string{"id", "state.id"}},
		"number, string or":     {Group: "id", Order: "id", OrderType: "date"},
		"but no path":           {Group: "id", OrderType: view.TypeTime},
		"set app too":           {Group: "id", Type: "t"},
		"names without a slash": {Group: "id", App: "a/b"},
		"33 values":             {Group: "id", Values: make([]string, valuesMax+1)},
	} {
		if got := rowsOf(r, "{}"); !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", r, got, want)
		}
	}
}

func TestDeclarationKeepsItsEncoding(t *testing.T) {
	const want = `{"of":"cloudstate-value","app":"a","type":"b/c","group":"id","order":"app","order_type":"string","values":["type"],"unchecked":true,"descriptors":{"a":"AQ=="}}`
	d := Declaration{Rule{OfValues, "a", "b/c", "id", "app", view.TypeString, []string{"type"}, true}, map[string][]byte{"a": {1}}}
	if x := d.Index("v"); string(x.Declaration) != want || x.Prefix != "a/b%2Fc/" {
		t.Errorf("got %s with the prefix %s, want %s", x.Declaration, x.Prefix, want)
	}
}
