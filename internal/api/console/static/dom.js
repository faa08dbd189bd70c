// What the scripts of the console share.
/** @param {ParentNode} root */
export const $ = (selector, root = document) => root.querySelector(selector);
/** @param {ParentNode} root */
export const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];
export const on = (type, listener) => document.addEventListener(type, listener);
export const parse = (html) => Object.assign(document.createElement('template'), { innerHTML: html }).content;
export const say = (element, text) => { if (element.textContent !== text) element.textContent = text; };

// serverTime converts a time of the browser's clock to one of the server's.
// The page has the time of its answer. A script that starts late would otherwise put fresh events in the future.
const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType('navigation'));
const sinceAnswer = performance.now() - (navigation?.responseStart ?? performance.now());
const skew = Date.parse(document.documentElement.dataset.now ?? '') + sinceAnswer - Date.now();
export const serverTime = (time) => time + skew;
