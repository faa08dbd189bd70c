// Exports the package cloudstate, made to run on a current Node. Nothing here concerns the
// proxy: an application that runs today needs none of it.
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

module.exports = require('cloudstate')
