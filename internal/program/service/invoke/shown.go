package invoke

import "strings"

// This file names the targets of invocations for operators.

// KeyAttributes returns the texts of AttributeKey and AttributeScopedKey. At least one is empty.
func (t Target) KeyAttributes() (key, scopedKey string) {
	if t.Scope == "" || t.Key == "" {
		return t.Key, ""
	}
	return "", t.Scope + "/" + t.Key
}

// TargetIn returns the target, without a sort, that the attributes of a run name. Text returns "" for an absent one.
func TargetIn(text func(attribute string) string) Target {
	t := Target{Service: text(AttributeService), Scope: text(AttributeScope), Key: text(AttributeKey), Handler: text(AttributeHandler)}
	if _, key, scoped := strings.Cut(text(AttributeScopedKey), "/"); scoped {
		t.Key = key
	}
	return t
}

// Path returns SERVICE[@SCOPE][/KEY]/HANDLER, or "" if the service or the handler is unknown.
func (t Target) Path() string {
	switch {
	case t.Service == "" || t.Handler == "":
		return ""
	case t.Key == "":
		return t.scopedService() + "/" + t.Handler
	}
	return t.scopedService() + "/" + t.Key + "/" + t.Handler
}
