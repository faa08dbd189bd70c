//go:build integration

package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestOverviewNamesARunWithoutCodeAndItsRemedyWorks(t *testing.T) {
	wait := func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		return holdfast.NewPromise[int](ctx).Await(ctx)
	}
	dir := t.TempDir()
	s, stop := serve(t, dir, holdfast.NewApp("shop", holdfast.NewWorkflow[int, int]("old").Handle(wait)))
	if got := runAt(t, s.Addr(), "", "workflow", "start", "old", "h", "1"); got.code != 0 {
		t.Fatalf("start: got %+v", got)
	}
	stop()
	s, stop = serve(t, dir, holdfast.NewApp("shop", holdfast.NewWorkflow[int, int]("new").Handle(wait)))
	defer stop()
	const remedy = "bulk workflows terminate --name old --is active"
	for _, c := range [][2]string{
		{"overview", "NO CODE COUNT REMEDY old 1 workflow old has no code"}, {"overview", remedy},
		{"workflow describe old h", "running"}, {remedy, "1 matched, 1 done"},
	} {
		got := runAt(t, s.Addr(), "", strings.Fields(c[0])...)
		if got.code != 0 || !strings.Contains(strings.Join(strings.Fields(got.stdout), " "), c[1]) {
			t.Errorf("%s: got %+v, want %q", c[0], got, c[1])
		}
	}
	if got := runAt(t, s.Addr(), "", "overview"); strings.Contains(got.stdout, "NO CODE") {
		t.Errorf("after the remedy: got %s", got.stdout)
	}
}
