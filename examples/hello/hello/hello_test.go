package hello

import "testing"

func TestAGreetingHasTheName(t *testing.T) {
	if got, err := greet(t.Context(), "Rome"); got != "Hello, Rome!" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
