//go:build integration

package kubetest_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// releaseWithoutCrashPause is the commit of 0.8.0, whose chart and program know no crash pause.
const releaseWithoutCrashPause = "c5a5d308"

// The chart is upgraded, but the image stays: the old program must serve with the new pod's arguments and environment.
func (s suite) testUpgradeWithOldImage(t *testing.T) {
	tree := t.TempDir()
	archive := filepath.Join(tree, "tree.tar")
	if output, err := exec.CommandContext(t.Context(), "git", "-C", "../../..", "archive", "--output", archive, releaseWithoutCrashPause).CombinedOutput(); err != nil {
		t.Skipf("it needs the commit %s: fetch the whole history: %s", releaseWithoutCrashPause, output)
	}
	run(t, "tar", "-C", tree, "-xf", archive)
	s.program = filepath.Join(tree, "counter")
	run(t, "go", "-C", tree, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", s.program, "./examples/counter")
	oldChart := filepath.Join(tree, "deploy", "helm", "holdfast")

	const single = secure + ",image=shop:old"
	for _, c := range []struct {
		name, values string
		pods         int
		reuse        bool
	}{
		{"reused-single", single, 1, true},
		{"reused-replicas", single + ",replicas=3,trustFirstKeys=true", 3, true},
		{"repeated-single", single, 1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s.install(t, c.name, oldChart, "--set", c.values)
			g, pods := newGroup(t, s), s.pods(t, c.name, c.pods)
			g.startAll(pods)
			g.count(0, 1)

			values := "--set=" + c.values
			if c.reuse {
				values = "--reuse-values"
			}
			checkTexts(t, s.install(t, c.name, s.chart, values), []string{`image: "shop:old"`, defaultCrashPause}, []string{"minReadySeconds"})

			// Without a kubelet no pod gets ready, so the rollout needs help.
			last := c.pods - 1
			eventually(t, "the last pod is replaced", func() bool {
				_ = s.Delete("/api/v1/namespaces/" + c.name + "/pods/" + pods[last].Metadata.Name) // The controller may have been faster.
				pods = s.pods(t, c.name, c.pods)
				return strings.Contains(fmt.Sprint(pods[last].Spec.Containers[0].Env), "HOLDFAST_CRASH_PAUSE")
			})
			g.kills[last]()
			g.start(last, pods[last])
			g.count(last, 2)
		})
	}

	manifest := s.install(t, "reused-replicas", s.chart, "--reuse-values", "--set", "minReadySeconds=35,crashPauseSeconds=0")
	checkTexts(t, manifest, []string{"minReadySeconds: 35"}, []string{"CRASH_PAUSE"})
}
