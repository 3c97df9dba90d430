/** Tests an in-process PBFT cluster. */
import { generateKeyPairSync } from 'node:crypto';
import { afterEach, expect, it } from 'vitest';
import { MEMBER_NAMES, pbftOptions, privateKeyOption, publicKeys } from '../../test/pbft.ts';
import { LocalNetwork, type Member, startMember, text } from '../index.ts';

let runningMembers: Member[] = [];

afterEach(async () => {
  await Promise.all(runningMembers.map((member) => member.close()));
  runningMembers = [];
});

const readValue = async (member: Member, key: string) => text((await member.get(key))?.value ?? new Uint8Array(0));

it('four members replicate a store, and tolerate the loss of the primary', async () => {
  const network = new LocalNetwork();
  runningMembers = await Promise.all(MEMBER_NAMES.map((name) => startMember({ ...pbftOptions(name), network })));
  for (const [i, member] of runningMembers.entries()) await member.put(`key ${i}`, `value ${i}`);
  for (const member of runningMembers) expect(await readValue(member, 'key 3')).toBe('value 3');
  const [primary, ...others] = runningMembers as [Member, Member, Member, Member];
  await primary.close();
  runningMembers = others;
  await others[0].put('later', 'value');
  expect(await readValue(others[2], 'later')).toBe('value');
  await expect(others[0].membership.remove('d')).rejects.toMatchObject({ code: 'FixedMembership' });
});

it('a signing key can be rotated while the cluster is running', async () => {
  const network = new LocalNetwork();
  const newKeyPair = generateKeyPairSync('ed25519');
  const oldAndNewKeys = [
    publicKeys['d'] as string,
    newKeyPair.publicKey.export({ format: 'pem', type: 'spki' }) as string,
  ];
  const signing = { ...pbftOptions('a').signing, publicKeys: { ...publicKeys, d: oldAndNewKeys } };
  const optionsWithBothKeys = (name: string) => ({
    ...pbftOptions(name),
    signing: { ...signing, ...privateKeyOption(name) },
    network,
  });
  runningMembers = await Promise.all(MEMBER_NAMES.slice(0, 3).map((name) => startMember(optionsWithBothKeys(name))));
  const privateKey = newKeyPair.privateKey.export({ format: 'pem', type: 'pkcs8' }) as string;
  const d = await startMember({ ...optionsWithBothKeys('d'), signing: { ...signing, privateKey } });
  runningMembers.push(d);
  await d.put('key', 'value');
  expect(await readValue(runningMembers[0] as Member, 'key')).toBe('value');
});

it('a member refuses to start with missing or mismatched signing keys', async () => {
  const network = new LocalNetwork();
  const { signing, ...baseOptions } = pbftOptions('a');
  await expect(startMember({ ...baseOptions, network, dataDirectory: 'never-created' })).rejects.toMatchObject({
    code: 'InvalidOptions',
  });
  const mismatchedKeys = { ...publicKeys, a: publicKeys['b'] as string };
  await expect(
    startMember({ ...baseOptions, network, signing: { ...privateKeyOption('a'), publicKeys: mismatchedKeys } }),
  ).rejects.toMatchObject({
    code: 'InvalidKey',
    message: expect.stringContaining('does not belong to the public key of a'),
  });
  const { d: _, ...incompleteKeys } = publicKeys;
  await expect(
    startMember({ ...baseOptions, network, signing: { ...privateKeyOption('a'), publicKeys: incompleteKeys } }),
  ).rejects.toMatchObject({
    message: expect.stringContaining('publicKeys has no key for d'),
  });
  const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'pem', type: 'pkcs8' });
  await expect(
    startMember({ ...baseOptions, network, signing: { publicKeys, privateKey: rsa as string } }),
  ).rejects.toMatchObject({
    message: expect.stringContaining('must be one for Ed25519'),
  });
  await expect(startMember({ signing })).rejects.toMatchObject({ code: 'InvalidOptions' });
});
