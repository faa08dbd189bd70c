package server

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"strings"
	"testing"
)

func TestEachFlagOfServeRefusesAnEmptyValue(t *testing.T) {
	_, set, err := serveFlags("tally", nil)
	if err != nil {
		t.Fatal(err)
	}
	set.VisitAll(func(f *flag.Flag) {
		if set.Set(f.Name, "") == nil {
			t.Errorf("--%s takes an empty value", f.Name)
		}
	})
}

func TestEmptyValueIsAnInvalidCommandLineUnlessTheFlagIsTheApplications(t *testing.T) {
	own := flag.NewFlagSet("", flag.ContinueOnError)
	own.String("greeting", "hello", "")
	parsed := Flags(own, func() error { return errors.New("the flags were accepted") })

	for line, want := range map[string]string{
		"serve --cluster=":           "-cluster: want a value, or leave the flag out",
		"serve --insecure --tokens=": "-tokens: want a value",
		"--encryption-keys=":         "-encryption-keys: want a value",
		"work --pool p --server=":    "-server: want a value",
		"work --pool p --tls-ca=":    "-tls-ca: want a value",
		"serve --greeting=":          "the flags were accepted",
		"work --pool p --greeting=":  "the flags were accepted",
	} {
		var stderr bytes.Buffer
		code := run(t.Context(), tallyApp(), strings.Fields("tally "+line), io.Discard, &stderr, parsed)
		if code != 2 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: got %d and %q, want 2 and %q", line, code, &stderr, want)
		}
	}
}

func TestRegisterLeavesTheOtherFlagsOfASetAlone(t *testing.T) {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	set.String("greeting", "hello", "")
	new(CommandLine).Register(set)
	if own, added := set.Set("greeting", ""), set.Set("tokens", ""); own != nil || added == nil {
		t.Errorf("got %v for the program's flag and %v for --tokens, want only the second error", own, added)
	}
}
