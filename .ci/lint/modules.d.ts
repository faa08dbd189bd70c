// The packages of examples and templates are not installed for tsc, and most have no types.
declare module '*'
