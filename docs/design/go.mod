// This file keeps the design pages out of the module's zip, which every user downloads.
module design
