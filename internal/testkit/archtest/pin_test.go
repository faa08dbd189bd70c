package archtest

import "google.golang.org/genproto/protobuf/field_mask"

// Pebble's library of errors requires a genproto from before that module was split. In a user's workspace, the
// packages of gRPC would then be in two modules. This import keeps a later version in go.mod.
var _ field_mask.FieldMask
