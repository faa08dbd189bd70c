//go:build integration

package kubetest_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

func chartIn(tree string) string { return filepath.Join(tree, "deploy", "helm", "holdfast") }

// The chart is upgraded, but the image stays: the old program must serve with the new pod's arguments and environment.
func (s suite) testUpgradeWithOldImage(t *testing.T) {
	tree := releasetest.CheckOut(t)
	s.program = filepath.Join(tree, "counter")
	run(t, "go", "-C", tree, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", s.program, "./examples/counter")
	oldChart := chartIn(tree)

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
			const mark = "--set=env[0].name=UPGRADED,env[0].value=yes" // shows which pods have the new template
			checkTexts(t, s.install(t, c.name, s.chart, values, mark), []string{`image: "shop:old"`, defaultCrashPause}, []string{"minReadySeconds"})

			// Without a kubelet no pod gets ready, so the rollout needs help.
			last := c.pods - 1
			eventually(t, "the last pod is replaced", func() bool {
				_ = s.Delete("/api/v1/namespaces/" + c.name + "/pods/" + pods[last].Metadata.Name) // The controller may have been faster.
				pods = s.pods(t, c.name, c.pods)
				return strings.Contains(fmt.Sprint(pods[last].Spec.Containers[0].Env), "UPGRADED")
			})
			g.kills[last]()
			g.start(last, pods[last])
			g.count(last, 2)
		})
	}

	manifest := s.install(t, "reused-replicas", s.chart, "--reuse-values", "--set", "minReadySeconds=35,crashPauseSeconds=0")
	checkTexts(t, manifest, []string{"minReadySeconds: 35"}, []string{"CRASH_PAUSE"})
}
