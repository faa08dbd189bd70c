//go:build integration

package server

import (
	"flag"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/services/attempt"
)

func parseServices(arguments string) (c Services, _ error) {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	c.register(set)
	if err := set.Parse(strings.Fields("--services 127.0.0.1:0 " + arguments)); err != nil {
		return c, err
	}
	return c, c.validate()
}

func TestFlagsSetTheRetryPolicyAndOriginsOfServices(t *testing.T) {
	c, err := parseServices("--services-retry initial-interval=1s,max-interval=1h,factor=1.5 --services-retry max-attempts=unlimited,on-max-attempts=kill " +
		"--services-allow-origin https://a.example --services-allow-origin http://localhost:3000")
	want := attempt.Policy{First: time.Second, Max: time.Hour, Factor: 1.5, AttemptsMax: math.MaxUint32, Kill: true}
	if err != nil || c.Retry.policy() != want || c.Origins != "https://a.example,http://localhost:3000" {
		t.Errorf("got %+v, %v; want %+v and both origins", c, err, want)
	}
}

func TestBadRetryPolicyOrOriginIsRefused(t *testing.T) {
	for arguments, want := range map[string]string{
		"--services-retry 5":                                   "want initial-interval",
		"--services-retry max-attempts=0":                      "positive number",
		"--services-retry max-interval=0s":                     "positive duration",
		"--services-retry factor=0.5":                          "at least 1",
		"--services-retry factor=NaN":                          "at least 1",
		"--services-retry on-max-attempts=fail":                "kill",
		"--services-retry initial-interval=1m,max-interval=1s": "must not exceed",

		"--services-allow-origin *":                                "no origin",
		"--services-allow-origin null":                             "no origin",
		"--services-allow-origin localhost:3000":                   "no origin",
		"--services-allow-origin https://*.example":                "no origin",
		"--services-allow-origin https://a.example/shop":           "no origin",
		"--services-allow-origin https://a.example --services off": "needs a port",
	} {
		if _, err := parseServices(arguments); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", arguments, err, want)
		}
	}
}
