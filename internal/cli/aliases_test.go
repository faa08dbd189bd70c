//go:build integration

package cli

import (
	"cmp"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestNounsHaveBothNumbersAndArgumentsStay(t *testing.T) {
	root := (&commands{process: Process{Getenv: func(string) string { return "" }}}).root()
	for typed, want := range map[string]string{
		"views": "view list", "Queue SHOW Mail": "queues show Mail", "dead-letter": "dead-letters", "sinks --help": "sink --help",
		"--server Queue --json schedule": "schedules --server Queue --json", "workflows describe a Steps": "workflow describe a Steps",
		"workflow --name list": "workflows --name list", "bulk workflow cancel": "bulk workflows cancel", "replica add a": "replicas add a",
		"Backups --to x": "backup list --to x", "--reason backups backups": "backup list --reason backups", "tokens add a": "token add a",
		"--json WORKFLOWS step a b": "workflow steps --json a b", "feeds endpoints list": "feed endpoint list",
		"backup --to backups": "", "workflow --help": "", "workflow starr": "", "workflows bill": "", "schedules runs a b": "",
		"deletes a b": "", "call Queue List": "", "replica": "", "replicas": "",
	} {
		cmd, rest, _ := root.Find(redirect(root, strings.Fields(typed)))
		got := strings.Join(append(strings.Fields(cmd.CommandPath())[1:], rest...), " ")
		if got != cmp.Or(want, typed) {
			t.Errorf("%s: got %s, want %s", typed, got, cmp.Or(want, typed))
		}
	}
}

func TestCommandsTakeWhatPeopleType(t *testing.T) {
	partner, bill := holdfast.NewQueue("partner"), holdfast.NewWorkflow[int, int]("bill")
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("shop",
		bill.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) {
			if n == 2 {
				return 0, ctx.Sleep(time.Hour)
			}
			return 0, nil
		}),
		partner.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Rate: 5, Per: time.Second}})))
	defer stop()
	for _, c := range [][2]string{
		{"workflows start bill done 1 --wait --on-conflict Reject", "completed"},
		{"workflow start bill later 1 --delay 1W", "later"},
		{"workflow list bill --status Scheduled", `later +scheduled, starts at \S+ *\n`},
		{"workflows bill --status Completed --since yesterday", `ERROR\nbill +done .*\n$`},
		{"workflow list bill --is Completed,canceled --since 2020-12-01", `ERROR\nbill +done .*\n$`},
		{"workflow --status running", `ERROR\nbill +later .*\n$`},
		{"workflow list bill --status sleeping", `ERROR\nbill +later .*\n$`},
		{"workflow start bill nap 2", "nap"},
		{"workflows --status scheduled", `ERROR\nbill +later .*\n$`},
		{"bulk workflows cancel --status scheduled --dry-run", "1 matched"},
		{"workflows --is completed --until 2020-12-27T19:00", "no run matches"},
		{"workflows --is completed --until 0", "bill +done"},
		{"workflows --since 1M", `"--since" flag: want m or min`},
		{"workflows --is slepping", `: --is slepping: want one of .*did you mean sleeping\?`},
		{"workflows --is failed --status failed", "exclude each other"},
		{"workflows --snice 1h", `did you mean --since\?`},
		{"workflows --help=x", "want true or false"},
		{"workflows descibe bill x", `did you mean describe\?`},
		{"bulk wrkflow cancel --name bill", `not a command.*did you mean workflows\?`},
		{"bulk workflow cancel --name bill --status failed", "0 matched"},
		{"bulk workflow cancel --status=", `unknown status ""`},
		{"workflow describe Bill done", `did you mean bill\?`},
		{"queue", `partner .* open +each key: rate 5 per 1s\n`},
		{"queue set partner --rate 100/Min", `rate 100 per 1m0s \(overridden: rate\); each key: rate 5`},
		{"queue set partner --rate 5/s --per 1h", "leave --per out"},
		{"queue set partner --rate 0.5/s", "rate 1 per 2s"},
		{"queue set partner --rate 0.3/s", "rate 1 per 3.33"},
		{"workflow start bill dated 1 --at 2100-01-31 --json", "2100-01-31T00:00:00"},
		{"workflow start bill x 1 --at 9:00 --delay 1h", "exclude each other"},
		{"workflow start bill x 1 --at=", `--at is ""`},
		{"queue set partner --rate fast", "such as 5/s"},
		{"queue show partnr", `did you mean partner\?\n$`},
		{"schedule put bill acme 1 --at 2100-01-31 --overlap Skip", "2100-01-31T00:00:00Z"},
		{"schedule show bill acne", `did you mean bill/acme\?`},
		{"schedule pause bil acme", `did you mean bill\?\n`},
		{"schedule put bil acme 1 --every 1w", `did you mean bill\?`},
	} {
		if got := runAt(t, s.Addr(), "", strings.Fields(c[0])...); !regexp.MustCompile(c[1]).MatchString(got.stdout + got.stderr) {
			t.Errorf("%s: got %+v, want %s", c[0], got, c[1])
		}
	}
}

func TestCommandWithAnAnswerDoesNotAskForAServer(t *testing.T) {
	t.Parallel()
	got := runCommand(t, always(msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "no leader")}), "", "call", "account", "a", "close")
	if !strings.Contains(got.stderr, "no leader") || strings.Contains(got.stderr, "is a server running") {
		t.Errorf("got %+v", got)
	}
}
