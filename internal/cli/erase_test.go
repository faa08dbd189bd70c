package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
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

func TestErasePrintsEachLaterRunWithTheValueAndFewOthers(t *testing.T) {
	var left []answer.Left
	for range 3 * leftShownMax {
		left = append(left, answer.Left{Type: answer.LeftLaterRun, Kind: "inbox", Key: "ann", HasValue: true},
			answer.Left{Type: answer.LeftLaterRun, Kind: "inbox", Key: "bob"})
	}

	var out strings.Builder
	printLeft(&out, left, 0)

	got := out.String()
	if strings.Count(got, "inbox/ann") != 3*leftShownMax || strings.Count(got, "inbox/bob") != leftShownMax || !strings.Contains(got, "--json") {
		t.Errorf("got %q, want each line of ann, %d of bob, and a hint at the rest", got, leftShownMax)
	}
}
