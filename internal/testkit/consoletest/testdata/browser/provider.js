// Runs oidc-provider, a certified OpenID Connect provider, at the issuer of the scene.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';
import { scene, server } from './harness.js';

const groups = { olga: ['staff', 'admins'], carl: ['staff', 'cashiers'], nina: ['staff'] };

// The provider's own pages load fonts from the internet, so these replace them.
const head = '<!doctype html><title>Provider</title><link rel="icon" href="data:,">';
const form = `${head}<form method="post"><label>User<input name="user"></label><button>Sign in</button><button name="deny" value="yes">Deny</button></form>`;

async function interact(provider, request, response) {
  if (request.method === 'GET') return response.setHeader('Content-Type', 'text/html').end(form);
  const fields = new URLSearchParams(await text(request)), accountId = fields.get('user');
  if (fields.has('deny')) return provider.interactionFinished(request, response, { error: 'access_denied', error_description: 'the user has said no' });

  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  grant.addOIDCClaims(Object.keys(JSON.parse(params.claims ?? '{}').id_token ?? {}));
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

// startProvider takes settings of oidc-provider. By default, an ID token has the claims of all granted scopes.
export async function startProvider({ tokenSeconds = () => 3600, ...settings } = {}) {
  const { default: Provider } = await import('oidc-provider');
  const provider = new Provider(scene.issuer, {
    clients: [{
      client_id: 'holdfast', redirect_uris: [`${server}/ui/callback`],
      ...scene.secret ? { client_secret: scene.secret } : { token_endpoint_auth_method: 'none' },
    }],
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
    cookies: { keys: [crypto.randomUUID()] },
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email: `${sub}@shop.example`, email_verified: true, groups: groups[sub] }) }),
    ttl: { IdToken: tokenSeconds, AccessToken: 3600, Grant: 3600, Interaction: 3600, Session: 3600 },
    renderError: (context, error) => Object.assign(context, { type: 'html', body: `${head}${error.error}: ${error.error_description}` }),
    ...settings,
    features: { devInteractions: { enabled: false }, ...settings.features },
  });
  const protocol = provider.callback();
  const route = (request, response) => (request.url.startsWith('/interaction/') ? interact(provider, request, response) : protocol(request, response));
  await once(http.createServer(route).listen(new URL(scene.issuer).port, '127.0.0.1'), 'listening');
}
