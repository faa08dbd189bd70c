// Makes the package cloudstate run on a current Node. Require it first.
const path = require('path')

// The native package grpc is no longer maintained, so package.json puts @grpc/grpc-js in its
// place. Its server binds asynchronously, and starts by itself.
const { Server } = require('grpc')
Server.prototype.start = () => {}
Server.prototype.bind = function (address, credentials) {
  this.bindAsync(address, credentials, error => {
    if (error) throw error
  })
  return Number(address.split(':').pop())
}

// The library expects google/protobuf/descriptor.proto beside protoc. protobufjs has it too.
require('cloudstate/src/protobuf-helper').moduleIncludeDirs.push(path.dirname(require.resolve('protobufjs')))
