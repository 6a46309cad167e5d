import { expect, it } from 'vitest';
import { detectLayout } from '../src/files/csv-layout.ts';
import { read } from './read-file.ts';

const lineOf = async (content: string, columns: readonly string[] = []) =>
  (await detectLayout(content, {}, columns)).header?.line;

it.each([
  ['Name:,City\nAda,London\nBob,Paris', 1],
  ['Pupil:,Mark\nAda,1\nBob,2', 1],
  ['Class list\nName:,City,Pet\nAda,London,cat\nBob,Paris,dog', 2],
  ['name,city,,,\nAda,London,a,b,c\nBob,Paris,d,e,f', 1],
  ['name,city,,,\n\nAda,London,a,b,c\nBob,Paris,d,e,f', 1],
  ['name,city,,,\nAda,London,,,\nBob,Paris,d,e,f', 1],
  ['name,city,,,\nAda,London,1,2,3\nBob,Paris,4,5,6', 1],
  ['name,,city\n\nAda,a,London\nBob,b,Paris', 1],
  ['Sales report,Q1\nname,city\nAda,London\nBob,Paris', 2],
  ['Sales report,Q1\n\nName,City\nAda,London\nBob,Paris', 3],
  ['Sales report,2024\nName,Amount\nAda,1\nBob,2', 2],
  ['Sales report,Q1,,,\nA,B,C,D,E\nx,y,z,1,2', 2],
  ['Sales report,Q1,,,\n\nA,B,C,D,E\nv,w,x,y,z', 3],
  ['Exported:,today\nname,city\nAda,London', 2],
  ['Exported:,2024-01-31\nPet,Toy\ncat,ball', 2],
  ['Exported:,today\nBy:,Ann\nPet,Toy\ncat,ball', 3],
  ['Stock,,\nPet,Toy,Food\ncat,ball,fish', 2],
  ['Pet kind,Toy\ncat,ball\ndog,stick', 1],
  ['Pet kind,Toy\n\ncat,ball\n\ndog,stick', 1],
  ['key,value\nname,title\nAda,Countess', 1],
])('finds the header of %j on line %i', async (content, line) => {
  expect(await lineOf(content)).toBe(line);
});

it.each([
  ['Pet:,Toy\nCat,Ball\nDog,Stick', 2],
  ['Pet,Toy,,,\nCat,Ball,a,b,c\nDog,Stick,d,e,f', 2],
  ['name,,\nAda,a,b\nBob,c,d', 2],
  ['Pet,,Toy\nCat,,Ball\n\nDog,a,Stick\nFox,b,Rope', 4],
  ['Sales report,Q1\nName,City\nAda,London\nBob,Paris', 2],
  ['Sales report,Q1\npet,toy\nCat,Ball\nDog,Stick', 2],
  ['Sales report,Q1\n\nPet,Toy\nCat,Ball\nDog,Stick', 3],
])('asks for the header of %j', async (content, other) => {
  await expect(read(content)).rejects.toThrow(`--header-line 1 or --header-line ${other}`);
  for (const line of [1, other]) await read(content, `--header-line ${line}`);
});

it("recognizes a header by the table's columns", async () => {
  expect(await lineOf('Pet:,Toy\nCat,Ball\nDog,Stick', ['pet', 'toy'])).toBe(1);
  expect(await lineOf('a,b\nname,city\nAda,London', ['a', 'b'])).toBe(1);
});

it('offers --header-line for a second line of words above numbers', async () => {
  await expect(read('Harvest,Q1\nFruit,Crates\nFig,1\nPear,2')).rejects.toThrow('--header-line 2');
});
