// A user function for Cloudstate: an event-sourced shopping cart. It listens at HOST and PORT.
process.chdir(__dirname) // the library reads user-function.desc from the current directory
const { EventSourced } = require('./library')

const entity = new EventSourced('cart.proto', 'shop.ShoppingCart', {
  includeDirs: ['..'],
  persistenceId: 'cart',
  snapshotEvery: 3 // small, so that a short session has a snapshot
})
const Cart = entity.lookupType('shop.Cart')
const ItemAdded = entity.lookupType('shop.ItemAdded')
const ItemRemoved = entity.lookupType('shop.ItemRemoved')

const find = (cart, productId) => cart.items.find(item => item.productId === productId)

entity.setInitial(() => Cart.create({ items: [] }))
entity.setBehavior(() => ({
  commandHandlers: {
    AddItem ({ item }, cart, context) {
      const quantity = item?.quantity ?? 0
      if (quantity < 1) context.fail(`the quantity is ${quantity}: add at least 1`)
      context.emit(ItemAdded.create({ item }))
      return {}
    },
    RemoveItem ({ productId }, cart, context) {
      if (!find(cart, productId)) context.fail(`the cart has no ${productId}`)
      context.emit(ItemRemoved.create({ productId }))
      return {}
    },
    GetCart: (request, cart) => cart
  },
  eventHandlers: {
    ItemAdded ({ item }, cart) {
      const present = find(cart, item.productId)
      if (!present) return Cart.create({ items: [...cart.items, item] })
      present.quantity += item.quantity
      return cart
    },
    ItemRemoved: ({ productId }, cart) => Cart.create({ items: cart.items.filter(item => item.productId !== productId) })
  }
}))

entity.start({ bindAddress: process.env.HOST ?? '127.0.0.1', bindPort: process.env.PORT ?? 8080 })
