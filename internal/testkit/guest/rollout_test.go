//go:build integration && linux

package guest

import "testing"

func (c cluster) testRollout(t *testing.T) {
	defer c.explain(t, "replicas")
	c.addNamespace(t, "replicas", "")
	values := []string{
		projectValues(t), "--set=replicas=3,shareMachines=true",
		// The emulator is too slow for the usual heartbeat, and for the TLS handshakes of so many probes.
		"--set=args={--heartbeat=500ms},insecure=true,tlsSecret=,tokensSecret=",
		// This must not change time.Local.
		"--set=env[0].name=TZ,env[0].value=Asia/Tokyo",
	}
	c.helm(t, "replicas", "shop", values...)
	server := c.dial(t, "replicas", "shop", "7070").insecure()
	wantZones(t, server)
	l := server.startLoad(t, "a")
	l.awaitMore(t)
	server.begin(t, c.witness, "rollout", job{})

	c.helm(t, "replicas", "shop", append(values, "--set=image=shop:2,minReadySeconds=35")...)

	l.awaitMore(t)
	l.stop()
	t.Logf("%d additions, and %d attempts of the job", l.acknowledged.Load(), c.witness.attempts("rollout"))
	pods := c.pods(t, "replicas", "")
	want(t, "the pods", len(pods), 3)
	for _, p := range pods {
		want(t, "the image of "+p.Metadata.Name, p.container("holdfast").Image, "docker.io/library/shop:2")
		want(t, "the restarts of "+p.Metadata.Name, p.container("holdfast").RestartCount, 0)
	}
	wantZones(t, server)

	// Each leader has begun the job again, so the first attempt cannot be the one that ends it.
	c.witness.release("rollout")
	if result, err := jobs.Result(server.with(t), "rollout"); err != nil || result == "attempt 1" {
		t.Errorf("the job: got %q and %v, want the result of a later attempt", result, err)
	}

	t.Run("a restored release is held", func(t *testing.T) { c.testRestore(t, server, int(l.acknowledged.Load())) })

	_, err := c.Helm("uninstall", "shop", "--namespace", "replicas")
	must(t, err)
}

// wantZones checks that the image has the time zones, and that its local time is UTC.
func wantZones(t *testing.T, server endpoint) {
	t.Helper()
	for zone, wanted := range map[string]string{"Europe/Berlin": "14:00", "Local": "12:00"} {
		got, err := noon.Call(server.with(t), "a", zone)
		must(t, err)
		want(t, "noon UTC in "+zone, got, wanted)
	}
}
