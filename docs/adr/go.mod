// This file keeps the decisions out of the module's zip, which every user downloads.
module adr
