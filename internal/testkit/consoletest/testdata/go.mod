// This file keeps the browser tests out of the module's zip, which every user downloads.
module testdata
