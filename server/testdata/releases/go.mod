// This file keeps the data of the releases out of the module's zip, which every user downloads.
module releases
