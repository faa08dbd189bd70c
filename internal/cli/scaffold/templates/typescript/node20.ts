// The SDK needs Promise.withResolvers. With Node 22 or newer, delete this file.
Promise.withResolvers ??= <T>() => {
  const result = {} as PromiseWithResolvers<T>
  result.promise = new Promise<T>((resolve, reject) => Object.assign(result, { resolve, reject }))
  return result
}
