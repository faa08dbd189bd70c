// This file keeps the recorded test data out of the module's zip, which every user downloads.
module testdata
