package schedule

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// Goal: a policy gets no option that an older node would drop silently. Method: pin the fields that the last release knows.
func TestPolicyHasOnlyFieldsThatItsReadersKnow(t *testing.T) {
	want := []string{
		"overlap,omitempty string",
		"catch_up,omitempty time.Duration",
		"jitter,omitempty time.Duration",
	}

	var got []string
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Policy]()) {
		got = append(got, fmt.Sprintf("%s %v", field.Tag.Get("json"), field.Type))
	}

	if !slices.Equal(got, want) {
		t.Errorf("Policy stores %q, want %q: protect a new field from older releases, as the comment of Policy says, and then list it here", got, want)
	}
}
