//go:build integration

package crashtest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Five innocent handlers or activities are in progress each time another one ends the process.
// They must succeed, and the other one must become a dead letter or be parked.
func TestOnlyTheInputThatEndsTheProcessIsDropped(t *testing.T) {
	fulltest.Slow(t, "waits for processes to die")
	for name, give := range map[string]func(c *holdfast.ClientContext, innocent bool, key string) error{
		"handlers that exit": func(c *holdfast.ClientContext, innocent bool, key string) error {
			if innocent {
				_, err := rest.Submit(c, key, holdfast.Void{})
				return err
			}
			_, err := exit.Submit(c, key, holdfast.Void{})
			return err
		},
		"activities that overflow the stack": func(c *holdfast.ClientContext, innocent bool, key string) error {
			activity := "overflow"
			if innocent {
				activity = "nap"
			}
			_, err := order.Submit(c, key, activity)
			return err
		},
		"workflows that exit": func(c *holdfast.ClientContext, _ bool, key string) error {
			_, err := journey.Submit(c, key, key)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := crashtest.Start(t, 1)
			for n := range 5 {
				if err := give(s.Client(), true, fmt.Sprint("innocent", n)); err != nil {
					t.Fatal(err)
				}
			}
			given := make(chan error, 1) // the process may end before it answers: the client repeats the request
			go func() { given <- give(s.Client(), false, "culprit") }()
			var letters string
			deaths := s.Supervise("the innocent inputs are done and the culprit is dropped", func() bool {
				letters, _ = s.Request(http.MethodGet, "/v1/dead-letters")
				parked, _ := s.Request(http.MethodGet, "/v1/parked")
				letters += parked
				for n := range 5 {
					if state, _ := s.Request(http.MethodGet, fmt.Sprint("/v1/entities/tally/innocent", n)); !strings.Contains(state, `"N":1`) {
						return false
					}
				}
				return strings.Contains(letters, "culprit")
			})
			if err := <-given; err != nil {
				t.Error(err)
			}
			if strings.Contains(letters, "innocent") {
				t.Errorf("dead letters and parked are %s, want the culprit alone", letters)
			}
			if deaths < 5 || deaths > 8 {
				t.Errorf("%d processes have ended, want 5 to 8", deaths)
			}
		})
	}
}
