package msg

import "testing"

// A node of 0.8.0 decodes no policy above ConflictRenew, and ignores the header.
func TestEachPolicyIsStoredAsAKnownOneAndReadBack(t *testing.T) {
	for _, name := range ConflictPolicyNames() {
		policy, known := ConflictPolicyNamed(name)
		if !known || policy.Name() != name {
			t.Fatalf("%s: got the policy %s, known %v", name, policy.Name(), known)
		}
		var m Message
		m.OnConflict, m.Headers = policy.Stored([]Header{{Name: HeaderCaller, Value: "ada"}})
		if m.Policy() != policy || CallerOf(m.Headers) != "ada" {
			t.Errorf("%s: got %s and the headers %v", name, m.Policy().Name(), m.Headers)
		}
		if policy.IsConditional() != (m.OnConflict != policy) || (policy.IsConditional() && m.OnConflict != ConflictReject) {
			t.Errorf("%s is stored as %s", name, m.OnConflict.Name())
		}
	}
}

func TestHeaderNamesOnlyConditionalPolicies(t *testing.T) {
	for _, name := range []string{"replace", "renew", "attach", "of_a_later_release"} {
		m := Message{OnConflict: ConflictReject, Headers: []Header{{Name: HeaderOnConflict, Value: name}}}
		if got := m.Policy(); got != ConflictReject {
			t.Errorf("%s: got %s, want reject", name, got.Name())
		}
	}
}
