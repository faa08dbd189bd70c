package attempt

import "github.com/holdfast-io/holdfast/internal/msg"

// missingPermit returns the claim of a limit whose permit the invocation lacks, or nil. The attempt has begun.
func (a *attempt) missingPermit() (*msg.LimitClaim, *msg.Error) {
	if a.client.config.Claim == nil {
		return nil, nil
	}
	return a.client.config.Claim(a.ctx, a.replay.Input, a.held)
}

// run calls the service, unless the invocation has to wait for a permit first.
func (a *attempt) run() (msg.Payload, error) {
	claim, err := a.missingPermit()
	if err != nil {
		return msg.Payload{}, err
	}
	if claim != nil {
		return claim.Output(), nil
	}
	return a.exchange()
}
