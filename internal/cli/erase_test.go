package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestEraseNeedsAConfirmationAndPrintsItsResult(t *testing.T) {
	for line, want := range map[string]string{
		"erase counter a": "add --yes",
		"bulk workflows erase --attribute customer=a": "add --yes",
		"bulk workflows pause --until 0s --children":  "a flag of erase",
		"erase counter a --yes":                       "erased counter/a\nan earlier release",
		"erase counter a --yes --children --json":     `"found":true`,
	} {
		door := &scriptedDoor{answer: func(*msg.Request) msg.Reply {
			return msg.Reply{Payload: msg.Payload{ContentType: msg.ErasureContentType, Body: []byte(`{"Found":true,"OlderAnswers":true}`)}}
		}}
		got := runCommand(t, door, "", strings.Fields(line)...)
		if (got.code == 0) != strings.Contains(line, "--yes") || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("%s: got %+v, want %q", line, got, want)
		}
	}
}

func TestEraseOfAnUnknownIDSaysSoBesideTheEntryForUnknownChildren(t *testing.T) {
	var stdout, stderr strings.Builder
	c := &commands{process: Process{Stdout: &stdout, Stderr: &stderr}}
	body := `{"kind":"order","key":"typo","left":[{"type":"remote","kind":"*","key":"*","remedy":"look there"}]}`

	err := c.printErasure(client.Reply{Body: []byte(body)})

	if err != nil || stdout.String() != "nothing is stored about order/typo\n" || stderr.String() != "left */*: look there\n" {
		t.Errorf("got %q, %q and %v, want that nothing is stored, and the entry", &stdout, &stderr, err)
	}
}
