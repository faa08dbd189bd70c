package kafka

import "testing"

func TestFakeBrokerKeepsTheContract(t *testing.T) {
	t.Parallel()
	suite(t, fake(t).ListenAddrs()[0])
}
