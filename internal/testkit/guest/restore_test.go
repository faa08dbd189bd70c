//go:build integration && linux

package guest

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/kubetest"
)

// backUpFirst takes the place of a bucket. Its arguments are the image and the server.
const backUpFirst = `      initContainers:
        - {name: backup, image: %q, args: [backup, --to=/data/archive, %q], volumeMounts: [{name: data, mountPath: /data}]}
      containers:
`

// testRestore follows the guide's recipe beside an original, whose counter "a" has a sum.
func (c cluster) testRestore(t *testing.T, original endpoint, sum int) {
	defer c.explain(t, "restored")
	c.addNamespace(t, "restored", "")
	recipe := regexp.MustCompile("(?s)## Restore a backup\n.*?```yaml\n(.*?)```").FindStringSubmatch(read(t, checkout("docs/guide/how-to/kubernetes.md")))[1]
	must(t, c.Apply(strings.NewReplacer(
		"namespace: default", "namespace: restored",
		"ghcr.io/holdfast-io/holdfast:VERSION", publishedImage(t),
		"s3://backups/shop", "/data/archive",
		"{name: shop-bucket}", "{name: shop-bucket, optional: true}",
		"      containers:\n", fmt.Sprintf(backUpFirst, publishedImage(t), "--server="+original.url),
	).Replace(recipe)))
	await(t, "the Job is complete", func() bool { return c.isTrue("/apis/batch/v1/namespaces/restored/jobs/restore-shop-0", "Complete") })

	_, err := c.Helm("install", "shop", kubetest.Chart(t), "--namespace=restored", projectValues(t),
		"--set=resources.requests.cpu=100m,insecure=true,tlsSecret=,tokensSecret=")
	must(t, err)
	var server pod
	look := func() pod {
		if pods := c.pods(t, "restored", "app.kubernetes.io/instance=shop"); len(pods) == 1 {
			server = pods[0]
		}
		return server
	}
	await(t, "the pod has an address", func() bool { return look().Status.PodIP != "" })
	held := dial(t, net.JoinHostPort(server.Status.PodIP, "7070")).insecure()

	if state := held.succeed(t, http.MethodGet, "/v1/entities/counter/a", "", ""); !strings.Contains(state, fmt.Sprint(sum)) {
		t.Errorf("the copy has %s, want the sum %d", state, sum)
	}
	if _, err := held.request(t, http.MethodGet, "/readyz", "", ""); err == nil || !strings.Contains(err.Error(), "holdfast activate") {
		t.Errorf("/readyz: got %v, want the name of the command", err)
	}
	want(t, "the held pod is ready", look().isReady(), false)

	held.succeed(t, http.MethodPost, "/v1/activate", "", "")
	await(t, "the pod is ready", func() bool { return look().isReady() })
	got, err := add.Call(c.dial(t, "restored", "shop", "7070").insecure().with(t), "a", 1)
	must(t, err)
	want(t, "the sum after the activation", got, sum+1)
	want(t, "the restarts", look().container("holdfast").RestartCount, 0)

	_, err = c.Helm("uninstall", "shop", "--namespace=restored")
	must(t, err)
}
