package attempt

import "github.com/holdfast-io/holdfast/internal/msg"

// missingPermit returns the claim of a limit whose permit the invocation lacks, or nil. The attempt has begun.
func (a *attempt) missingPermit() *msg.Claim {
	if a.client.config.Claim == nil {
		return nil
	}
	claim := a.client.config.Claim(a.replay.Input)
	if claim != nil && a.permit != nil && a.permit.Granted && a.permit.Queue == claim.Queue {
		return nil
	}
	return claim
}

// run calls the service, unless the invocation has to wait for a permit first.
func (a *attempt) run() (msg.Payload, error) {
	if claim := a.missingPermit(); claim != nil {
		return claim.Output(a.replay.Input.Bounded), nil
	}
	return a.exchange()
}
