// Compiles the schemas in its arguments to user-function.desc, which the library sends to
// the proxy. It replaces the library's compile-descriptor, which needs protoc.
const { execFileSync } = require('child_process')
const fs = require('fs')
const os = require('os')
const path = require('path')

const modules = path.join(__dirname, 'node_modules')
const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'schemas-'))
try {
  fs.cpSync(path.join(modules, 'cloudstate/proto'), directory, { recursive: true })
  const options = ['build', '--as-file-descriptor-set', '--exclude-source-info', '--output=-']
  for (const schema of process.argv.slice(2)) {
    fs.copyFileSync(schema, path.join(directory, path.basename(schema)))
    options.push(`--path=${path.basename(schema)}`)
  }
  fs.writeFileSync('user-function.desc', execFileSync(path.join(modules, '.bin/buf'), options, { cwd: directory }))
} finally {
  fs.rmSync(directory, { recursive: true })
}
