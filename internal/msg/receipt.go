package msg

// ReceiptAtEnd is a bit of the step of a source's message. It delays the receipt until the invocation that the message
// starts has ended, and gives it the error of that invocation. It needs FormatFacts. Other steps of sources stay below it
// until the year 2112.
const ReceiptAtEnd StepNumber = 1 << 62
