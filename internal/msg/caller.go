package msg

// HeaderCaller has the name of the client that has logged in. A client cannot send it, because the
// names of its headers have no colon.
const HeaderCaller = ":caller"

// CallerOf returns the value of HeaderCaller, or "".
func CallerOf(headers []Header) string { return HeaderOf(headers, HeaderCaller) }
