package msg

import "testing"

func TestEachPolicyIsFoundByItsName(t *testing.T) {
	for _, name := range ConflictPolicyNames() {
		if policy, known := ConflictPolicyNamed(name); !known || policy.Name() != name {
			t.Errorf("%s: got the policy %s, known %v", name, policy.Name(), known)
		}
	}
}
