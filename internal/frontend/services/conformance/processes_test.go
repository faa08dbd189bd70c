//go:build integration

package conformance

import "testing"

// Other processes answer the connections with which the server tests the silent one.
func TestDrillStepThatBlocksOneOfThreeProcessesRunsOnce(t *testing.T) {
	s := newStage(t, typeScript)
	u := s.single(t)
	service := s.addService(t, typeScript, "PROCESSES=3")
	u.register(service.address)
	id := u.send("Plain/run", `[["block","$",50000],["echo",1]]`)
	u.is(u.attach(id), `[1]`)
	u.counted("$", 1)
}
