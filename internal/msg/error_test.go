package msg

import (
	"os"
	"regexp"
	"testing"
)

// TestEveryCodeHasOneRowInTheTable compares the constants in the source with the
// table.
func TestEveryCodeHasOneRowInTheTable(t *testing.T) {
	source, err := os.ReadFile("error.go")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]int{}
	for _, row := range traits {
		rows[row.code]++
	}
	constants := regexp.MustCompile(`(?m)^\tCode\w+ += "(\w+)"`).FindAllSubmatch(source, -1)
	for _, constant := range constants {
		if code := string(constant[1]); rows[code] != 1 {
			t.Errorf("code %s has %d rows, want 1", code, rows[code])
		}
	}
	if len(constants) != len(traits) || len(traits) == 0 {
		t.Errorf("there are %d codes and %d rows", len(constants), len(traits))
	}
}

func TestClassIsKnownAgainFromTheStatus(t *testing.T) {
	for class := ClassFailed; class <= ClassUnavailable; class++ {
		own := Error{Code: "own", Class: class}
		if got := ClassOfStatus(own.HTTPStatus()); got != class {
			t.Errorf("status %d has class %d, want %d", own.HTTPStatus(), got, class)
		}
	}
	for _, row := range traits {
		if got := ClassOfStatus(row.status); got != row.class {
			t.Errorf("status %d of %s has class %d, want %d", row.status, row.code, got, row.class)
		}
	}
}

func TestErrorOfTheSystemHasTheClassOfItsCode(t *testing.T) {
	err := Errorf(CodeResourceExhausted, "%d of %d", 3, 3)
	if err.Class != ClassExhausted || err.Error() != "resource_exhausted: 3 of 3" || !err.Retryable() || err.Unknown() {
		t.Errorf("got %+v", err)
	}
	if own := (&Error{Code: "own", Class: ClassExhausted}); own.Retryable() || own.Unknown() {
		t.Error("an application's error is not final")
	}
}

func TestProgramKeepsTheStatusOfItsOwnErrorUnanswered(t *testing.T) {
	for class, want := range map[Class]int{ClassNotFound: 404, ClassConflict: 409} {
		if got := (&Error{Code: CodeUnanswered, Class: class}).HTTPStatus(); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}

func TestProgramKeepsTheStatusOfItsOwnErrorUnhandled(t *testing.T) {
	for _, class := range []Class{ClassFailed, ClassNotFound, ClassConflict} {
		if got := (&Error{Code: CodeUnhandled, Class: class}).HTTPStatus(); got != 500 {
			t.Errorf("class %d: got %d, want 500", class, got)
		}
	}
}
