package karcli_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli/karcli"
)

func TestSidecarRefusesEmptyFlagsExceptThoseOfKAR(t *testing.T) {
	t.Parallel()
	for name := range strings.FieldsSeq("tokens tls-cert data encryption-keys server token-file host") {
		var stderr bytes.Buffer
		p := karcli.Process{Arguments: []string{"run", "-app", "a", "-" + name, ""}, Getenv: func(string) string { return "" }, Stdout: io.Discard, Stderr: &stderr}
		if code := karcli.Run(t.Context(), p); code != 2 || !strings.Contains(stderr.String(), "-"+name+": want a value") {
			t.Errorf("-%s: got %d and %.200q, want 2 and advice", name, code, &stderr)
		}
		if _, err := karcli.FlagsOfRun([]string{"-" + name + "="}); err == nil {
			t.Errorf("-%s: the operator accepts an annotation that the sidecar refuses", name)
		}
	}

	if _, err := karcli.FlagsOfRun(strings.Fields("-service= -actors= -hostname= -v= -redis_password= -config_dir= -actor_reminder_interval=")); err != nil {
		t.Error(err)
	}
}
